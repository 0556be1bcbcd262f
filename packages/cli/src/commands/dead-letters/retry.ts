import type { DeadLetterState } from '@strandline/core';
import { shortKey, type DeadLetterPlan } from '@strandline/pipeline';
import { confirm } from '../../command-kit/confirm.js';
import type { PipelineFlags } from '../../command-kit/options.js';
import { written } from '../../output/streams.js';
import { amount, json, printable } from '../../output/text.js';
import { countsLine } from './letter-record.js';
import { filterOf, type DeadLetterContext, type FilterOptions } from './options.js';
import { planAndAct, planRecord, planText } from './planned.js';

export interface RetryFlags extends PipelineFlags, FilterOptions {
  readonly state?: Extract<DeadLetterState, 'waiting' | 'skipped'>;
  readonly yes?: true;
}

const MAX_LISTED_KEYS = 10;

/** Whether the retry has no filter other than the state. */
export function isEverything(options: RetryFlags): boolean {
  return Object.keys(filterOf(options)).length === 0;
}

export async function retry(context: DeadLetterContext, options: RetryFlags): Promise<void> {
  const { pipeline, client, streams, explain } = context;
  const before = options.key === undefined ? undefined : await client.waitingKeys([options.key]);
  const { released, plan, isShown } = await (options.state === 'skipped' ? ofSkipped : ofWaiting)(
    context,
    options,
  );
  const keys = released.map((key) => shortKey(key));
  const counts = await client.counts();
  if (options.json === true)
    return written(
      streams.stdout,
      json({ pipeline, counts, released: keys, ...(plan && { plan: planRecord(plan) }) }),
    );
  // A key that has overflowed was released already, and its backoff continues. So does any hold, and the output says so.
  const overflowed = (before ?? []).filter(
    ({ reason, releaseAt }) => reason === 'overflow' && releaseAt !== null,
  );
  const waiting = new Set([...overflowed.map(({ key }) => key), ...(await context.heldAmong(released))]);
  const lines = [
    plan === undefined || isShown ? '' : planText(plan),
    `${amount(keys.length, 'key')} released${named(keys)}\n`,
    plan?.outOfOrder === true
      ? `${amount(plan.skipped, 'skipped event')} will be delivered out of order.\n`
      : '',
    await explain([...waiting].slice(0, MAX_LISTED_KEYS)),
    countsLine(pipeline, counts),
  ];
  return written(streams.stdout, lines.join(''));
}

interface Retried {
  readonly released: readonly string[];
  readonly plan?: DeadLetterPlan;
  readonly isShown?: boolean;
}

async function ofWaiting(
  { pipeline, client, streams }: DeadLetterContext,
  options: RetryFlags,
): Promise<Retried> {
  if (isEverything(options)) {
    const question = `Retry all waiting dead letters? ${countsLine(pipeline, await client.counts()).trimEnd()}.`;
    await confirm(question, options.yes, streams);
  }
  return { released: await client.retry(filterOf(options)) };
}

/** A script that names skipped events and a filter has said what it means. Without a filter it needs `--yes`, as for any retry. */
async function ofSkipped(context: DeadLetterContext, options: RetryFlags): Promise<Retried> {
  const isShown = options.yes !== true && context.streams.stdin.isTTY === true;
  const request = { action: 'retry', ...filterOf(options), state: 'skipped' } as const;
  return { ...(await planAndAct(context, request, isShown ? 'Deliver them out of order?' : null)), isShown };
}

function named(keys: readonly string[]): string {
  if (keys.length === 0) return '';
  const more = keys.length > MAX_LISTED_KEYS ? `, and ${String(keys.length - MAX_LISTED_KEYS)} more` : '';
  return `: ${keys.slice(0, MAX_LISTED_KEYS).map(printable).join(', ')}${more}`;
}
