import type { DeadLetterReason } from '@strandline/core';
import {
  errorText,
  shortKey,
  type ConsumerOutcome,
  type KeyStory,
  type StoryEvent,
} from '@strandline/pipeline';
import { amount, printable, table, visible } from '../../output/text.js';

const STORED: Readonly<Record<DeadLetterReason, string>> = {
  failed: 'stored as a dead letter',
  behind: 'parked behind an earlier event of its key',
  overflow: 'moved to the dead-letter table, while its key waited',
  crash: 'stored as a dead letter, because it crashed the process',
  operator: 'stored as a dead letter',
  undeliverable: 'stored as a dead letter, because its row could not be mapped',
};

const ACTIONS = {
  retry: 'retried',
  park: 'parked',
  skip: 'skipped',
  discard: 'discarded',
  hold: 'key held',
  release: 'key released',
} as const;

/** A table with a column for each pipeline, and then the steps of each event that had trouble. */
export function storyText({ key, pipelines, events, more }: KeyStory): string {
  const hasGroups = events.some(({ group }) => group !== undefined);
  const rows = events.map((event) => [
    `${event.fromTable === true ? 'before ' : ''}${secondOf(event.committedAt)}`,
    event.id,
    event.row === undefined ? (event.type ?? '') : `(row ${event.row})`,
    ...(hasGroups ? [event.group ?? ''] : []),
    ...pipelines.map((name) =>
      cellOf(
        event,
        event.consumers.find(({ pipeline }) => pipeline === name),
      ),
    ),
  ]);
  const head = ['COMMITTED AT', 'ID', 'TYPE', ...(hasGroups ? ['GROUP'] : []), ...pipelines];
  const older = more ? '; raise --limit for older ones' : '';
  const isUntimed = ({ state, deliveredAt }: ConsumerOutcome): boolean =>
    state === 'delivered' && deliveredAt === undefined;
  return [
    rows.length === 0 ? '' : table([head, ...rows]),
    `${pipelines.join(', ')}: ${amount(events.length, 'event')} of key ${printable(shortKey(key))}${older}\n`,
    events.some(({ consumers }) => consumers.some(isUntimed))
      ? 'A delivery without a time was not recorded when it happened, so a route may have ignored that event.\n'
      : '',
    ...events.flatMap((event) => event.consumers.map((consumer) => troubleText(event, consumer))),
  ].join('');
}

function cellOf({ committedAt }: StoryEvent, consumer: ConsumerOutcome | undefined): string {
  if (consumer === undefined) return '-';
  const { state, deliveredAt, wasDelivered, key } = consumer;
  const at = deliveredAt === undefined ? '' : secondOf(deliveredAt);
  return [
    state ?? 'not recorded',
    // The date is left out if it is that of the commit.
    at.startsWith(committedAt.slice(0, 11)) ? at.slice(11) : at,
    hasOnlyWaited(consumer) && state === 'delivered' ? '(waited as a dead letter)' : '',
    wasDelivered === true ? '(delivered)' : '',
    key === undefined ? '' : `(key ${visible(shortKey(key))})`,
  ]
    .filter(Boolean)
    .join(' ');
}

/** The steps of the event in front of it say why. */
function hasOnlyWaited({ trouble }: ConsumerOutcome): boolean {
  const isBehind = trouble?.reason === 'behind' || trouble?.reason === 'overflow';
  return isBehind && trouble.error === undefined && trouble.actions.length === 0;
}

function troubleText({ id }: StoryEvent, consumer: ConsumerOutcome): string {
  const { pipeline, state, deliveredAt, trouble } = consumer;
  if (trouble === undefined || hasOnlyWaited(consumer)) return '';
  const { attempts, firstFailedAt, lastFailedAt, error, storedAt, reason = 'failed', actions } = trouble;
  const failures = attempts - Number(state === 'delivered');
  const steps = [
    [failures > 1 ? firstFailedAt : undefined, 'first failed'],
    [
      lastFailedAt,
      `${failures > 1 ? `failed ${String(failures)} times, last` : 'failed'} with ${error ? errorText(error) : ''}`,
    ],
    [storedAt, STORED[reason]],
    ...actions.map(({ at, action }) => [at, `${ACTIONS[action]} by an operator`]),
    [deliveredAt, 'delivered'],
  ].flatMap(([at, what = '']) => (at === undefined ? [] : { at, what }));
  const heading = `event ${id} in ${pipeline}: ${state ?? ''}${attempts > 0 ? `, ${amount(attempts, 'attempt')}` : ''}`;
  const sorted = steps.sort((a, b) => Date.parse(a.at) - Date.parse(b.at));
  return `\n${printable(heading)}\n${table(sorted.map(({ at, what }) => [`  ${secondOf(at)}`, what]))}`;
}

function secondOf(time: string): string {
  return time.replace(/\.\d+Z$/, 'Z');
}
