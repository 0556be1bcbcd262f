import { devNull } from 'node:os';
import { Readable } from 'node:stream';
import type { Command } from 'commander';
import { describe, expect, test } from 'vitest';
import { addCommands, createProgram } from '../../packages/cli/src/main.ts';
import { pasteable, strandline } from '../../packages/core/src/remedy/index.ts';
import { calledName, packageSources, Syntax, type Node, type Source } from './syntax.js';

/** Commands after which some events are never delivered. `verify --accept` only ends the report of a loss. */
const GIVES_UP =
  /^(setup .*--reset|destroy(?! .*--dry-run)|offsets (set|skip|reset|remove|import)|dead-letters (skip|discard))/;

const BEFORE_SNAPSHOT = 'A snapshot follows, which delivers the whole table.';
const BEFORE_REPAIR = 'A repair follows, which delivers the rows that it passes over.';

/** By file and command: why it needs no `givingUp` around it. */
const LOSES_NOTHING: Readonly<Record<string, string>> = {
  'delivery/src/checkpoint/offset-claim.ts: offsets reset': BEFORE_SNAPSHOT,
  'delivery/src/support/key-commands.ts: dead-letters discard --key 1': 'erase/obstacles.ts marks it.',
  'delivery/src/support/key-commands.ts: dead-letters discard --key=1': 'erase/obstacles.ts marks it.',
  'delivery/src/support/key-commands.ts: dead-letters skip --key 1': 'status/key-wait.ts marks it.',
  'delivery/src/support/key-commands.ts: dead-letters skip --key=1': 'status/key-wait.ts marks it.',
  'kafka/src/source/log/log-errors.ts: offsets set 1': 'It moves the offset back.',
  'mysql/src/config/remedies.ts: offsets reset': BEFORE_SNAPSHOT,
  'mysql/src/config/remedies.ts: offsets set earliest': 'It delivers everything in the binlog.',
  'postgres/src/config/remedies.ts: offsets reset':
    'A snapshot or the slot delivers the events. The use for messages is marked.',
  'postgres/src/config/remedies.ts: offsets set earliest': 'It delivers everything in the slot.',
  'recovery/src/repair/plan.ts: offsets set 1': BEFORE_REPAIR,
  'recovery/src/verify/context.ts: offsets set now': BEFORE_REPAIR,
};

/** By file: why it may spell out a command. */
const SPELLED_OUT: Readonly<Record<string, string>> = {
  'cli/src/config/dotenv.ts': 'The command must not get the --dotenv whose file is missing.',
  'cli/src/init/config-text.ts': 'It is a comment in the config, which serves every environment.',
  'cli/src/init/variables.ts': 'The command is for another environment.',
  'cli/src/setup/text.ts': 'It is a comment in a migration, which serves every environment.',
  'mysql/src/snapshot/snapshot-reader.ts': 'It is an alias in a query.',
};

/** Stands for any argument that is computed. It passes for a name, a key, a point and a number. */
const VALUE = '1';

/** The functions that build a command, and how they make it from their arguments. */
const BUILDERS = new Map<string | undefined, (given: string[]) => string[]>([
  ['strandline', (given) => given],
  ['commandHint', (given) => given.slice(1)],
  // Their options vary, and their own tests give them to the parser.
  ['replayCommand', () => ['rebuild']],
  ['rebuildCommand', () => ['rebuild']],
  ['eraseCommand', () => ['erase', '--key', VALUE]],
  ['setOffset', (given) => ['offsets', 'set', ...given]],
]);

const SOURCES = packageSources();
const program = await parser();

/** The real parser, whose commands do nothing. */
async function parser(): Promise<Command> {
  const nowhere = { write: (): void => undefined };
  const streams = { stdin: Readable.from([]), stdout: nowhere, stderr: nowhere };
  const created = createProgram(streams, nowhere.write);
  await addCommands(created, streams);
  for (const { command } of leavesOf(created)) command.action(() => undefined);
  return created;
}

function leavesOf(
  command: Command,
  words: readonly string[] = [],
): { command: Command; words: readonly string[] }[] {
  if (command.commands.length === 0) return [{ command, words }];
  return command.commands.flatMap((one) => leavesOf(one, [...words, one.name()]));
}

/** Why the parser refuses the arguments, as they are or with all flags; null if it accepts both. */
async function refusalOf(args: readonly string[]): Promise<string | null> {
  const invocation = { program: 'strandline', config: 'a.ts', dotenv: devNull, hasSeveral: true } as const;
  const [flagged] = pasteable(strandline(...args), 'orders', invocation).commands ?? [];
  try {
    // A parser remembers the flags that it has seen, and would take those of the next command for repeated ones.
    for (const one of [args, flagged?.args ?? []]) await (await parser()).parseAsync(one, { from: 'user' });
    return null;
  } catch (error) {
    return (error as Error).message;
  }
}

const parsed = new Map<Source, Syntax>();

/** Only the files that match are parsed, which keeps this quick. */
function parse(sources: readonly Source[], pattern: RegExp): { file: string; syntax: Syntax }[] {
  return sources
    .filter(({ text }) => pattern.test(text.replaceAll(/^ *(\/\/|\/?\*).*/gm, '')))
    .map((source) => {
      const syntax = parsed.get(source) ?? new Syntax(source);
      parsed.set(source, syntax);
      return { file: source.file, syntax };
    });
}

/** Every list of arguments that these expressions can give. */
function listsOf(nodes: readonly (Node | null)[], syntax: Syntax): string[][] {
  const words = (node: Node | null | undefined): string[] => {
    if (node?.type === 'ConditionalExpression') return [node.consequent, node.alternate].flatMap(words);
    if (node?.type === 'TemplateLiteral') return [node.quasis.map(({ value }) => value.raw).join(VALUE)];
    return [node?.type === 'Literal' ? String(node.value) : VALUE];
  };
  const spread = (node: Node | undefined): string[][] => {
    if (node?.type === 'ArrayExpression') return listsOf(node.elements, syntax);
    if (node?.type === 'ConditionalExpression') return [node.consequent, node.alternate].flatMap(spread);
    if (node?.type === 'Identifier') return spread(syntax.constant(node.name));
    return [['(arguments that this test cannot read)']];
  };
  return nodes.reduce<string[][]>(
    (lists, node) => {
      const next = node?.type === 'SpreadElement' ? spread(node.argument) : words(node).map((word) => [word]);
      return lists.flatMap((list) => next.map((more) => [...list, ...more]));
    },
    [[]],
  );
}

function commandsIn(sources: readonly Source[]): { name: string; args: string[]; isGivingUp: boolean }[] {
  return parse(sources, /\b(strandline|commandHint|setOffset)\(/).flatMap(({ file, syntax }) =>
    syntax
      .find('CallExpression')
      .filter((node) => BUILDERS.has(calledName(node)))
      .filter(
        (node) =>
          !syntax
            .around(node)
            .some((one) => one.type === 'FunctionDeclaration' && BUILDERS.has(one.id?.name)),
      )
      .flatMap((node) =>
        listsOf(node.arguments, syntax)
          .map((given) => BUILDERS.get(calledName(node))?.(given) ?? [])
          .map((args) => ({
            name: `${file}: ${args.join(' ')}`,
            args,
            isGivingUp: syntax.around(node).some((one) => calledName(one) === 'givingUp'),
          })),
      ),
  );
}

async function refusedIn(sources: readonly Source[]): Promise<string[]> {
  const refused: string[] = [];
  for (const { name, args } of commandsIn(sources)) {
    const isConfirmed = args.includes('--yes') || args.includes('-y');
    const isUnread = args.some((word) => word.startsWith('('));
    if (isConfirmed || isUnread || (await refusalOf(args)) !== null) refused.push(name);
  }
  return refused;
}

function unmarkedIn(sources: readonly Source[]): string[] {
  const unmarked = commandsIn(sources).filter(
    ({ args, isGivingUp }) => !isGivingUp && GIVES_UP.test(args.join(' ')),
  );
  return [...new Set(unmarked.map(({ name }) => name))].sort();
}

/** By file, the texts that have a command in them. */
function spelledOutIn(sources: readonly Source[]): Record<string, string[]> {
  const names = program.commands.map((one) => one.name()).join('|');
  const command = new RegExp(String.raw`(?<![\w-])strandline (?:(?:${names})(?![\w-])|\$\{).{0,30}`);
  const isNoMessage = (node: Node): boolean =>
    // The description of an HTTP route, or the name of a lock, a connection or a thread.
    (node.type === 'Property' &&
      node.key.type === 'Identifier' &&
      /^(summary|description|lock|application_name|name)$/.test(node.key.name)) ||
    ['addHelpText', 'description', 'option'].includes(calledName(node) ?? '') ||
    (node.type === 'VariableDeclarator' && node.id.type === 'Identifier' && /help/i.test(node.id.name));
  const found = parse(sources, command).map(({ file, syntax }): [string, string[]] => [
    file,
    syntax
      .find('Literal', 'TemplateLiteral', 'JSXText')
      .filter((node) => !syntax.around(node).some(isNoMessage))
      .flatMap((node) => command.exec(syntax.textOf(node)) ?? []),
  ]);
  return Object.fromEntries(found.filter(([, texts]) => texts.length > 0));
}

/** A sentence or clause that tells the operator to do something. */
const ADVICE =
  /(?:['"`]|[.;:] )(?:Add|Change|Check|Choose|Correct|Create|Give|Grant|Move|Put|Raise|Rebuild|Release|Remove|Restart|Restore|Run|See|Set|Start|Stop|Upgrade|Use) |[,;:] (?:add|check|correct|grant|raise|rebuild|remove|restart|run|set|upgrade|use) |\b(?:remedy|REMEDY|advise)\b/;

function uncodedIn(sources: readonly Source[]): string[] {
  return parse(sources, /\.(warn|error)\(/).flatMap(({ file, syntax }) =>
    syntax
      .find('CallExpression')
      .filter((node) => /log\.(warn|error)$/i.test(syntax.textOf(node.callee)))
      .flatMap((node) => {
        const own = node.arguments.map((one) => syntax.textOf(one)).join(', ');
        const constants = (own.match(/\b[A-Z][A-Z_]+\b/g) ?? []).flatMap(
          (name) => syntax.constant(name) ?? [],
        );
        const text = [own, ...constants.map((one) => syntax.textOf(one))].join(' ');
        const hasCode = /([wW]arning|idsReused|eventsLost)\(|\bcode[,:]|\bcode }/.test(text);
        return ADVICE.test(text) && !hasCode ? [`${file}: ${own.replaceAll(/\s+/g, ' ').slice(0, 100)}`] : [];
      }),
  );
}

describe('a command in a remedy', () => {
  test('is accepted by the parser, also with the flags of its case, and has no --yes', async () => {
    expect(commandsIn(SOURCES).length).toBeGreaterThan(50);
    expect(await refusedIn(SOURCES)).toEqual([]);
  });

  test('gets only flags that it has, whichever command it is', async () => {
    for (const { command, words } of leavesOf(program)) {
      const required = command.options.flatMap(({ mandatory, long = '' }) =>
        mandatory ? [long, VALUE] : [],
      );
      const args = [...words, ...command.registeredArguments.map(() => VALUE), ...required];
      expect([args, await refusalOf(args)]).toEqual([args, null]);
    }
  });

  test('says what it gives up', () => {
    expect(unmarkedIn(SOURCES)).toEqual(Object.keys(LOSES_NOTHING).sort());
  });

  test('is not spelled out as text, which would get no flags', () => {
    const found = spelledOutIn(SOURCES);
    expect(Object.entries(found).filter(([file]) => !(file in SPELLED_OUT))).toEqual([]);
    expect(Object.keys(SPELLED_OUT).filter((file) => !(file in found))).toEqual([]);
  });
});

test('a logged warning that advises something has a code', () => {
  expect(uncodedIn(SOURCES)).toEqual([]);
});

test('these checks find what they look for', async () => {
  const text = `
    const HELP = 'Then use strandline run.';
    const ADVICE = 'The slot is gone. Run strandline verify --repair.';
    strandline('verify', ...(isSure ? ['--force'] : []));
    strandline('keys', 'release');
    strandline('status', ...flags());
    givingUp(advise\`Run \${strandline('destroy', '--yes')}.\`, 1);
    strandline('offsets', 'set', point);
    log.warn({}, ADVICE);
    log.warn({ remedy }, 'a');
    log.warn(warning('A', 'Run it again.'), 'b');
    log.warn({}, 'cannot read; retrying');`;
  const sources = [{ file: 'a.ts', text }];
  expect(await refusedIn(sources)).toEqual([
    'a.ts: verify --force',
    'a.ts: keys release',
    'a.ts: status (arguments that this test cannot read)',
    'a.ts: destroy --yes',
  ]);
  expect(unmarkedIn(sources)).toEqual(['a.ts: offsets set 1']);
  expect(spelledOutIn(sources)).toEqual({ 'a.ts': ["strandline verify --repair.'"] });
  expect(uncodedIn(sources)).toEqual(['a.ts: {}, ADVICE', "a.ts: { remedy }, 'a'"]);
});
