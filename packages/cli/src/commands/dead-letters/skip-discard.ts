import { advise, strandline } from '@strandline/core';
import { shortKey, type DeadLetterReport } from '@strandline/pipeline';
import { CliError } from '../../errors.js';
import type { PipelineFlags } from '../../command-kit/options.js';
import { written } from '../../output/streams.js';
import { amount, commandHint, json, printable } from '../../output/text.js';
import { exitCodes, type ExitCode } from '../../process/exit-codes.js';
import { countsLine, letterSummary } from './letter-record.js';
import { filterOf, type DeadLetterContext, type FilterOptions } from './options.js';
import { planAndAct, planRecord, planText } from './planned.js';

export interface KeyOptions extends PipelineFlags {
  readonly key: string;
  readonly yes?: true;
}

/** It has a key, a group or both. */
export interface DiscardOptions extends PipelineFlags, FilterOptions {
  readonly state?: 'waiting' | 'skipped';
  readonly yes?: true;
}

export async function skip(context: DeadLetterContext, options: KeyOptions): Promise<ExitCode> {
  const { key, yes } = options;
  const report = await planAndAct(
    context,
    { action: 'skip', key },
    yes ? null : 'Skip it, and release the key?',
  );
  const { skipped } = report;
  if (skipped === null) throw noDeadLetter(`key ${shortKey(key)}`);
  const text = `Skipped dead letter ${skipped.id} (event ${printable(skipped.event.id)}) and released key ${printable(shortKey(key))}.`;
  return answer(context, options, report, { skipped: letterSummary(skipped) }, text);
}

function noDeadLetter(subject: string): CliError {
  return new CliError(
    'CLI_NOTHING_FOUND',
    `${subject.charAt(0).toUpperCase()}${subject.slice(1)} has no matching dead letter. Nothing was changed.`,
    advise`List the keys with ${strandline('dead-letters', 'list')}. Events that are still in memory are not dead letters yet; ${strandline('status')} shows those.`,
  );
}

export async function discard(context: DeadLetterContext, options: DiscardOptions): Promise<ExitCode> {
  const { key, group, state, yes } = options;
  const subject = Object.entries({ group, key })
    .flatMap(([kind, name]) => (name === undefined ? [] : `${kind} ${printable(shortKey(name))}`))
    .join(' in ');
  const report = await planAndAct(
    context,
    { action: 'discard', ...filterOf(options), ...(state && { state }) },
    yes ? null : `Discard these dead letters of ${subject}? This cannot be undone.`,
  );
  const { events: discarded, plan } = report;
  if (discarded === 0) throw noDeadLetter(subject);
  const others =
    discarded === plan.events
      ? ''
      : ` The other ${String(plan.events - discarded)} of the plan had been delivered or changed by then.`;
  const text = `Discarded ${amount(discarded, 'dead letter')} of ${subject}.${others}`;
  return answer(context, options, report, { discarded }, text);
}

async function answer(
  { pipeline, client, streams }: DeadLetterContext,
  options: PipelineFlags & { readonly yes?: true },
  { plan, unconfirmed: keys }: DeadLetterReport,
  fields: object,
  text: string,
): Promise<ExitCode> {
  const counts = await client.counts();
  const unconfirmed = keys.map((key) => shortKey(key));
  await written(
    streams.stdout,
    options.json === true
      ? json({ pipeline, counts, ...fields, plan: planRecord(plan), unconfirmed })
      : `${options.yes ? planText(plan) : ''}${text}\n${countsLine(pipeline, counts)}`,
  );
  const [first] = unconfirmed;
  if (first === undefined) return exitCodes.stopped;
  await written(
    streams.stderr,
    `The delivery of ${amount(unconfirmed.length, 'key')} did not stop in time, so some of these events may still have reached ` +
      `the handler. They then count as delivered: see ${printable(commandHint(pipeline, 'history', `--key=${first}`))}.\n`,
  );
  return exitCodes.unknown;
}
