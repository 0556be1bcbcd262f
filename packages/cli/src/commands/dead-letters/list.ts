import { joinCauses, cutChain, type DeadLetter, type DeadLetterFilter } from '@strandline/core';
import type { DeadLetterClient } from '@strandline/pipeline';
import type { PipelineOptions } from '../../command-kit/options.js';
import { written } from '../../output/streams.js';
import { amount, json, printable, table } from '../../output/text.js';
import { letterSummary, countsLine, type LetterSummary } from './letter-record.js';
import {
  filterOf,
  UNRESOLVED,
  type DeadLetterContext,
  type FilterOptions,
  type StateOption,
} from './options.js';

export interface ListOptions extends PipelineOptions, FilterOptions {
  readonly state: StateOption;
  readonly limit: number;
  readonly after?: string;
}

const MAX_ERROR_LENGTH = 100;
const MAX_EXPLAINED = 10;

const HEAD = ['NUMBER', 'KEY', 'EVENT', 'TYPE', 'STATE', 'REASON', 'ATTEMPTS', 'PARKED AT', 'ERROR'];

/** Prints the matching dead letters, oldest first, without payloads. */
export async function list(
  { pipeline, client, streams, explain }: DeadLetterContext,
  options: ListOptions,
): Promise<void> {
  const letters = await matching(client, options);
  const counts = await client.counts();
  // A full page may be the last one, in which case the next page is empty.
  const next = letters.length === options.limit ? (letters.at(-1)?.id ?? null) : null;
  if (options.json === true) {
    await written(streams.stdout, json({ pipeline, counts, letters, next }));
    return;
  }
  const rows = letters.length === 0 ? '' : table([HEAD, ...letters.map(row)]);
  const more = next === null ? '' : `; next page: --after ${next}`;
  const shown = `${amount(letters.length, 'dead letter')} shown${more}\n`;
  const waiting = [...new Set(letters.filter(({ state }) => state === 'waiting').map(({ key }) => key))];
  const answers = await explain(waiting.slice(0, MAX_EXPLAINED));
  const others = waiting.length - MAX_EXPLAINED;
  const rest = others > 0 ? `(and ${amount(others, 'more key')}: add --key to see why one waits)\n` : '';
  await written(streams.stdout, rows + answers + rest + shown + countsLine(pipeline, counts));
}

async function matching(client: DeadLetterClient, options: ListOptions): Promise<LetterSummary[]> {
  const filter = filterOf(options);
  const { state } = options;
  if (state !== 'unresolved') return pages(client, state === 'all' ? filter : { ...filter, state }, options);
  const found: LetterSummary[] = [];
  for (const one of UNRESOLVED) found.push(...(await pages(client, { ...filter, state: one }, options)));
  found.sort((a, b) => compareNumbers(a.id, b.id));
  return found.slice(0, options.limit);
}

/** Compares decimal strings without leading zeros. They can exceed the precision of a number. */
function compareNumbers(a: string, b: string): number {
  return a.length - b.length || (a < b ? -1 : 1);
}

/** Reads pages up to the limit, because the store may return short ones. Keeps only the summaries. */
async function pages(
  client: DeadLetterClient,
  filter: DeadLetterFilter,
  { limit, after: first }: ListOptions,
): Promise<LetterSummary[]> {
  const found: LetterSummary[] = [];
  let after = first ?? null;
  while (found.length < limit) {
    const page: readonly DeadLetter[] = await client.list(filter, { after, limit: limit - found.length });
    if (page.length === 0) break;
    found.push(...page.map(letterSummary));
    after = page.at(-1)?.id ?? null;
  }
  return found;
}

function row(letter: LetterSummary): string[] {
  const { id, key, event, type, state, reason, attempts, parkedAt, error } = letter;
  return [id, key, event, type ?? '', state, reason, String(attempts), parkedAt, line(error)].map(printable);
}

function line(error: LetterSummary['error']): string {
  if (error === null) return '';
  const text = `${error.name}${error.code === null ? '' : ` ${error.code}`}: ${joinCauses(error)}`;
  return cutChain(text, MAX_ERROR_LENGTH);
}
