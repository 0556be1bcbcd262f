import { cutChain, joinCauses } from '@strandline/core';
import { summariesOf, type DeadLetterClient, type DeadLetterQuery } from '@strandline/pipeline';
import type { PipelineFlags } from '../../command-kit/options.js';
import { written } from '../../output/streams.js';
import { amount, json, table } from '../../output/text.js';
import { letterSummary, countsLine, type LetterSummary } from './letter-record.js';
import {
  filterOf,
  UNRESOLVED,
  type DeadLetterContext,
  type FilterOptions,
  type StateOption,
} from './options.js';

export interface ListOptions extends PipelineFlags, FilterOptions {
  readonly state: StateOption;
  readonly limit: number;
  readonly after?: string;
}

const MAX_ERROR_LENGTH = 100;
const MAX_EXPLAINED = 10;

const HEAD = ['NUMBER', 'KEY', 'EVENT', 'TYPE', 'STATE', 'REASON', 'ATTEMPTS', 'PARKED AT'];

/** Prints the matching dead letters, oldest first, without payloads. */
export async function list(
  { pipeline, client, streams, explain, isOneOfSeveral }: DeadLetterContext,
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
  const rows =
    letters.length === 0
      ? ''
      : table([[...HEAD, ...(client.groupOf ? ['GROUP'] : []), 'ERROR'], ...letters.map(row)]);
  const only = isOneOfSeveral === true ? `--pipeline ${pipeline} ` : '';
  const more = next === null ? '' : `; next page: ${only}--after ${next}`;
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
  const read = (query: DeadLetterQuery): Promise<LetterSummary[]> =>
    summariesOf(
      (page) => client.list(query, page),
      options,
      (letter) => letterSummary(letter, client.groupOf?.(letter.event)),
    );
  if (state !== 'unresolved') return read(state === 'all' ? filter : { ...filter, state });
  const found: LetterSummary[] = [];
  for (const one of UNRESOLVED) found.push(...(await read({ ...filter, state: one })));
  found.sort((a, b) => compareNumbers(a.id, b.id));
  return found.slice(0, options.limit);
}

/** Compares decimal strings without leading zeros. They can exceed the precision of a number. */
function compareNumbers(a: string, b: string): number {
  return a.length - b.length || (a < b ? -1 : 1);
}

function row(letter: LetterSummary): string[] {
  const { id, key, event, type, state, reason, attempts, parkedAt, group = [], error } = letter;
  return [id, key, event, type ?? '', state, reason, String(attempts), parkedAt, group, line(error)].flat();
}

function line(error: LetterSummary['error']): string {
  if (error === null) return '';
  const text = `${error.name}${error.code === null ? '' : ` ${error.code}`}: ${joinCauses(error)}`;
  return cutChain(text, MAX_ERROR_LENGTH);
}
