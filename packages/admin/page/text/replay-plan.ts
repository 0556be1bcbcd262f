import type { ReplayResponse } from '@strandline/admin';
import { amount, count } from './numbers.ts';
import { visible } from './visible.ts';

const NAMED_KEYS = 10;

/**
 * `all keys`, `key 7`, `12 keys (1, 2, …)`
 *
 * @param keys the first ones, or null for all keys
 */
export function keysText(keys: readonly string[] | null, total: number): string {
  if (keys === null) return 'all keys';
  if (total === 0) return 'no key';
  const named = keys.slice(0, NAMED_KEYS).map((key) => visible(key, 80));
  if (total === 1) return `key ${named.join('')}`;
  return `${amount(total, 'key')} (${[...named, ...(total > named.length ? ['…'] : [])].join(', ')})`;
}

/** The events that a replay does not give to an inbox. */
export function inboxText({ recorded, leftToPipeline }: NonNullable<ReplayResponse['inbox']>): string {
  const left =
    leftToPipeline === 0
      ? ''
      : ` Left to the live pipeline: ${amount(leftToPipeline, 'pending or parked event')}.`;
  return `Left out: ${amount(recorded, 'event')} that the inbox already had.${left}`;
}

/** The paragraphs of the confirmation, from a dry run that has completed. */
export function planText(dryRun: ReplayResponse, handler: string | undefined): string[] {
  const { name, plan, inbox, keyCounts, incompleteKeys = [], omissions, tableOrder, warnings = [] } = dryRun;
  if (plan === undefined) return [];
  const keys = keysText(plan.keys, plan.keyCount ?? 0);
  const who = `The ${handler === undefined ? 'live handler' : `handler ${handler}`}`;
  const events = amount(plan.events, 'event');
  const waits = keyCounts ? "wait during their key's turn" : 'wait until it has finished';
  const incomplete = incompleteKeys.map(({ key }) => key);
  const incompleteCount = keyCounts?.incomplete ?? inbox?.refusedKeys ?? 0;
  return [
    ...(plan.clears
      ? [`The rebuild clears ${keys}.`, `${who} then gets ${events}.`]
      : [
          `${who} gets ${events} of ${keys} again. Nothing is cleared.`,
          'Side effects are repeated, unless the handler is an inbox, or it or its destination checks for a replay.',
        ]),
    ...(plan.includesLater ? ['Events that commit until it starts are included.'] : []),
    ...(inbox === undefined ? [] : [inboxText(inbox)]),
    ...(handler === undefined ? [`Live events ${waits}.`] : []),
    ...(incompleteCount > 0
      ? [
          `Incomplete: ${keysText(incomplete, incompleteCount)}${keyCounts ? ` of ${count(keyCounts.total)}` : ''}.`,
          ...[...new Set(incompleteKeys.map(({ reason }) => reason))].slice(0, 3),
        ]
      : []),
    ...warnings,
    ...omissions,
    ...(tableOrder === null ? [] : [`Order of the rows from the table: ${tableOrder}`]),
    ...(plan.unfinished === 'continued'
      ? [`${name} is unfinished, and is continued. If the handler has changed since, start over instead.`]
      : []),
    ...(plan.unfinished === 'discarded' ? [`${name} is unfinished, and is discarded.`] : []),
  ];
}
