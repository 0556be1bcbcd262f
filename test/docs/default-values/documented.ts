import { code } from '../reference/markdown.js';
import type { Options } from './subjects.js';

export interface DocumentedOption {
  /** The heading of the second level, such as `postgres`. */
  readonly section: string;
  /** Such as `retry.attempts`. */
  readonly name: string;
  readonly type: string;
  /** The cell "Default". */
  readonly stated: string;
}

const INHERITS = /(?:Also takes (.+) from|Takes the options of) \[(.+?)]\(.+?\)(?:, except ([^.]+))?/g;

/** The values of the defaults that are stated in a sentence with a number or a literal. */
const SENTENCES: Readonly<Record<string, (base: Options) => unknown>> = {
  "32 per thread, or a ready-made handler's own, such as 1,000 for `relayKafka`": ({ batch, threads }) =>
    batch === undefined ? 32 * ((threads as { count: number } | undefined)?.count ?? 1) : 8,
  '10 attempts, with a backoff from 100 ms to 30 s': () => ({
    attempts: 10,
    initialDelay: 100,
    maxDelay: '30s',
  }),
  '1 s, or `retry.maxDelay` if that is less': () => '1s',
  '100,000 per key and 1,000,000 in all': () => ({ perKey: 100_000, inAll: 1_000_000 }),
  'from 30 s up to 15 min': () => ({ initialDelay: '30s', maxDelay: '15m' }),
  'from 100 ms up to 10 s': () => ({ initialDelay: '100ms', maxDelay: '10s' }),
  '500 with `across`': () => 500,
  '10 s and 64 MiB': () => ({ time: '10s', bytes: '64MiB' }),
  '10,000 events and 1,000,000 bytes': () => ({ events: 10_000, bytes: 1_000_000 }),
  '1 MiB on SQS, 256 KiB on SNS': (base) => ('queueUrl' in base ? '1MiB' : '256KiB'),
  '`eventType`, as `relayKafka` writes it': () => 'eventType',
  "`'${partition}'` with `partitions`, and otherwise `'${key}'`": () => '${key}',
  '255, the width of the column on MySQL': () => 255,
  '`handlerTimeout` plus one second': () => '61s',
  'on if the source has an outbox table': () => ({}),
  'one day': () => '1 day',
};

/** Options whose default has a number or a name in it, but is a rule that no one value stands for. */
const RULES = new Set([
  'batch.linger',
  'retry.retryable',
  'parking.concurrency',
  'slot',
  'outbox.payloadFormat',
  'group',
  'transactionalId',
  'connections',
  'permanent',
  'region',
  'credentials',
  'endpoint',
  'managementUrl',
  'tracer',
  'id',
]);

/** The options of each section of the configuration reference, including those that it takes from another section. */
export function documentedOptions(page: string): DocumentedOption[] {
  const sections = page.split(/^## /m).map((text) => ({ section: text.slice(0, text.indexOf('\n')), text }));
  const own = rowsOf(sections);
  const inherited = sections.flatMap(({ section, text }) =>
    [...text.matchAll(INHERITS)].flatMap(([, only, from, except = '']) =>
      own
        .filter((option) => option.section === from && section !== from)
        .filter(({ name }) => only?.includes(code(name)) ?? !except.includes(code(name)))
        .map((option) => ({ ...option, section })),
    ),
  );
  return [...own, ...inherited];
}

function rowsOf(sections: readonly { section: string; text: string }[]): DocumentedOption[] {
  return sections.flatMap(({ section, text }) => {
    // These subsections describe values, and come last.
    const [options = ''] = text.split(/^### (?:Fields|The new event)$/m);
    const tables = options.split('\n\n').filter((block) => block.startsWith('| Option |'));
    return tables
      .flatMap((table) => table.trim().split('\n').slice(2))
      .map((row) => {
        const [, name = '', type = '', stated = ''] = row.split(/(?<!\\)\|/).map((cell) => cell.trim());
        return { section, name: name.replaceAll('`', ''), type, stated };
      });
  });
}

/** The default as a user would write it; undefined if the reference names no value. Throws for a sentence that may hide one. */
export function documentedValue({ name, type, stated }: DocumentedOption, base: Options): unknown {
  if (stated in SENTENCES) return SENTENCES[stated]?.(base);
  if (stated === 'no limit') return Infinity;
  if (stated === 'on') return type.includes('boolean') ? true : {};
  if (stated === 'true' || stated === 'false') return stated === 'true';
  if (/^[\d,.]+$/.test(stated)) return Number(stated.replaceAll(',', ''));
  if (/^[\d.]+ \w+$/.test(stated)) return stated;
  if (/^`[^`<]+`$/.test(stated)) return stated.slice(1, -1);
  if (/[\d`]/.test(stated) && !RULES.has(name))
    throw new Error(`Add the default of ${name} to SENTENCES or RULES: ${stated}`);
  return undefined;
}
