import { advise, strandline, type FailureHistory } from '@strandline/core';
import { errorText, letterRecord, shortKey, type LetterRecord } from '@strandline/pipeline';
import { CliError } from '../../errors.js';
import type { PipelineFlags } from '../../command-kit/options.js';
import { written } from '../../output/streams.js';
import { json, printableLines, table } from '../../output/text.js';
import { countsLine } from './letter-record.js';
import type { DeadLetterContext } from './options.js';

export async function show(
  { pipeline, client, streams, explain }: DeadLetterContext,
  id: string,
  options: PipelineFlags,
): Promise<void> {
  const found = await client.show(id);
  if (found === null) {
    throw new CliError(
      'CLI_NOTHING_FOUND',
      `No dead letter has the number ${id}.`,
      advise`List the numbers with ${strandline('dead-letters', 'list')}. Handled and discarded ones are deleted after a while.`,
    );
  }
  const letter = letterRecord(found);
  const counts = await client.counts();
  const text =
    options.json === true
      ? json({ pipeline, counts, letter })
      : `${describe(letter)}\n${await explain(found.state === 'waiting' ? [found.event.key] : [])}${countsLine(pipeline, counts)}`;
  await written(streams.stdout, text);
}

function describe({ event, failure, ...letter }: LetterRecord): string {
  const { transaction } = event;
  const fields: readonly (readonly [string, string | null | undefined])[] = [
    ['number', letter.id],
    ['state', letter.state],
    ['reason', letter.reason],
    ['parked at', letter.parkedAt],
    ['sequence', String(letter.place)],
    ['key', shortKey(event.key)],
    ['event', event.id],
    ['type', event.type],
    ['table', event.table],
    ['position', event.position],
    ['transaction', `${transaction.id}, row ${String(transaction.ordinal)}, ${transaction.commitTime}`],
    ['headers', event.headersText],
    ...Object.entries(event.columns).map(([name, text]) => [`column ${name}`, text ?? 'NULL'] as const),
    ['attempts', failure === null ? null : String(failure.attempts)],
    ['first failed', failure?.firstFailedAt],
    ['last failed', failure?.lastFailedAt],
    ['code', failure?.error.code],
  ];
  const known = fields.flatMap(([name, text]) => (text === null || text === undefined ? [] : [[name, text]]));
  return [
    table(known),
    ...(failure === null ? [] : [attempts(failure.history), ...section('error', failure.error.stack)]),
    ...section('payload', event.payloadText ?? 'NULL'),
  ].join('');
}

function attempts(history: FailureHistory): string {
  if (history.length === 0) return '';
  const rows = history.flatMap((entry, n) => {
    const { first, last, firstFailedAt, lastFailedAt, error } = entry;
    const before = history[n - 1]?.last ?? 0;
    const when = first === last ? firstFailedAt : `${firstFailedAt} to ${lastFailedAt}`;
    const cells = [span(first, last), when, errorText(error)];
    return first === before + 1 ? [cells] : [[span(before + 1, first - 1), 'omitted', ''], cells];
  });
  return `failures:\n${table(rows.map((row) => ['', ...row]))}`;
}

function span(first: number, last: number): string {
  return first === last ? String(first) : `${String(first)}–${String(last)}`;
}

function section(name: string, text: string): string[] {
  return [`${name}:\n`, ...printableLines(text).map((line) => `  ${line}\n`)];
}
