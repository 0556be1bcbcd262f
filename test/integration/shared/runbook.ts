import { parse } from 'yaml';
import { readPage, type Page } from '../../docs/pages.js';

/** One thing that a runbook tells its reader to run. */
export type RunbookCommand =
  | { readonly kind: 'strandline'; readonly text: string; readonly args: readonly string[] }
  | { readonly kind: 'shell' | 'sql'; readonly text: string };

/**
 * The commands under a heading of the named runbook, up to the next heading of the same or a higher level: each
 * line of an `sh` block, each statement of an `sql` block, and each inline `strandline …`.
 *
 * @param values replace the runbook's example names, such as `{ strandline_orders: slot }`.
 */
export function runbookCommands(
  name: string,
  heading: string,
  values: Readonly<Record<string, string>> = {},
): RunbookCommand[] {
  return sectionOf(readPage(`docs/runbooks/${name}.md`), heading).flatMap((token) => {
    if (token.type !== 'code' && token.type !== 'codespan') return [];
    const text = Object.entries(values).reduce((all, [from, to]) => all.replaceAll(from, to), token.text);
    if (token.type === 'codespan') return text.startsWith('strandline ') ? [shellCommand(text)] : [];
    if (token.lang === 'sql') return statementsOf(text);
    return token.lang === 'sh' ? linesOf(text).map(shellCommand) : [];
  });
}

/** The entry of Patroni's configuration that the runbook gives under this name. */
export function patroniConfig(name: 'ignore_slots' | 'slots'): object {
  const blocks = readPage('docs/runbooks/failover.md').tokens.flatMap((token) =>
    token.type === 'code' && token.lang === 'yaml' ? [token.text] : [],
  );
  const block = blocks.find((text) => text.startsWith(`${name}:`));
  if (block === undefined) throw new Error(`The runbook lacks ${name}.`);
  return parse(block.replaceAll('strandline_orders', 'strandline_shop')) as object;
}

function sectionOf({ file, tokens }: Page, heading: string): Page['tokens'] {
  const start = tokens.findIndex((token) => token.type === 'heading' && token.text === heading);
  const first = tokens[start];
  if (first?.type !== 'heading') throw new Error(`${file} has no heading "${heading}".`);
  const rest = tokens.slice(start + 1);
  const end = rest.findIndex((token) => token.type === 'heading' && token.depth <= first.depth);
  return end < 0 ? rest : rest.slice(0, end);
}

/** A statement ends with a semicolon at the end of a line. */
function statementsOf(block: string): RunbookCommand[] {
  return block
    .replaceAll(/(^|\s)-- .*$/gm, '')
    .split(/;\s*$/m)
    .map((text) => ({ kind: 'sql' as const, text: text.trim() }))
    .filter(({ text }) => text !== '');
}

function linesOf(block: string): string[] {
  return block
    .replaceAll('\\\n', ' ')
    .split('\n')
    .map((line) => line.replace(/(^|\s)#.*/, '').trim())
    .filter((line) => line !== '');
}

function shellCommand(text: string): RunbookCommand {
  const [program, ...args] = [...text.matchAll(/'([^']*)'|"([^"]*)"|\S+/g)].map(
    ([word, single, double]) => single ?? double ?? word,
  );
  return program === 'strandline' ? { kind: 'strandline', text, args } : { kind: 'shell', text };
}
