import type { SkipPlanResponse } from '@strandline/admin';
import { pipelinePath, post } from '../api/client.ts';
import { requestConfirmation } from '../state/confirmation.ts';
import { amount } from '../text/numbers.ts';
import { eventText } from '../text/plans.ts';
import { visible } from '../text/visible.ts';
import { askForPlan, runAction, runActionOnEach, operatorField } from './run-action.ts';
import { retryDeadLetters } from './dead-letters.ts';

/** A live key and the position of its first event. If another event is first by now, the action does nothing. */
export interface KeyHead {
  readonly pipeline: string;
  readonly key: string;
  readonly position?: string | undefined;
}

interface Held {
  readonly changed: boolean;
  readonly held: { readonly by: string; readonly at: string };
}

interface Done {
  readonly outcome: 'done' | 'under way';
}

export async function retryHead(head: KeyHead): Promise<void> {
  await runAction(
    `Retry ${named(head)}`,
    () => change('retry', head),
    () => `Retrying ${named(head)} now.`,
  );
}

/** Retries several keys without waiting for their backoff. */
export async function retryHeads(pipeline: string, heads: readonly KeyHead[]): Promise<void> {
  const positions = new Map(heads.map(({ key, position }) => [key, position]));
  await runActionOnEach(
    'Retry',
    [...positions.keys()],
    (key) => change('retry', { pipeline, key, position: positions.get(key) }),
    ({ length }) => `${amount(length, 'key is', 'keys are')} being retried.`,
  );
}

export async function holdKey({ pipeline, key }: KeyHead): Promise<void> {
  const note = await requestConfirmation({
    title: `Hold key ${visible(key, 80)}`,
    text: [
      'No handler starts for this key until you release it. Other keys continue.',
      'Its events wait in order. After about 20 seconds they normally move to the dead-letter table, so that the offset can advance. The key is still held then.',
    ],
    confirm: 'Hold',
    danger: false,
    note: true,
  });
  if (note === null) return;
  await runAction(
    `Hold ${visible(key, 80)}`,
    () => post<Held>(pipelinePath(pipeline, '/keys/hold'), { key, ...operatorField(), note }),
    ({ changed, held }) =>
      changed
        ? `${visible(key, 80)} is held.`
        : `${visible(key, 80)} was already held by ${visible(held.by, 100)}. That hold stays.`,
    ({ changed, held }) => (changed ? () => void releaseKey({ pipeline, key }, held.at) : null),
  );
}

/** @param since the time of the hold that is meant. Another one, such as a colleague's, stays. */
export async function releaseKey({ pipeline, key }: KeyHead, since?: string): Promise<void> {
  await runAction(
    `Release ${visible(key, 80)}`,
    () =>
      post<{ changed: boolean }>(pipelinePath(pipeline, '/keys/release'), { key, since, ...operatorField() }),
    ({ changed }) => `${visible(key, 80)} ${changed ? 'is released' : 'was not held'}.`,
  );
}

export async function parkHead(head: KeyHead): Promise<void> {
  const note = await requestConfirmation({
    title: `Park ${named(head)}`,
    text: [
      'The current event and all later events of this key move to the dead-letter table, in order.',
      'The offset can then advance. When you retry the key, its dead letters run in order, before newer events.',
    ],
    confirm: 'Park',
    danger: false,
    note: false,
  });
  if (note === null) return;
  await runAction(
    `Park ${named(head)}`,
    () => change('park', head),
    ({ outcome }) =>
      outcome === 'done'
        ? `${named(head)} is parked.`
        : `${named(head)} will be parked when the dead-letter table answers.`,
    () => () => void retryDeadLetters(head.pipeline, { key: head.key }),
  );
}

export async function skipHead(head: KeyHead): Promise<void> {
  const plan = await askForPlan('skip', () =>
    change<{ plan: SkipPlanResponse }>('skip', head, { dryRun: true }),
  );
  if (plan === null) return;
  const note = await requestConfirmation({
    title: `Skip the first event of ${visible(head.key, 80)}`,
    text: [
      `Key ${named(head)}: ${eventText(plan)}`,
      'This one event moves to the dead-letter table unhandled, and the key continues with the next event.',
      'You can retry the skipped event later, but it will then run out of order.',
    ],
    confirm: 'Skip',
    danger: true,
    note: false,
  });
  if (note === null) return;
  await runAction(
    `Skip the first event of ${named(head)}`,
    () => change('skip', head, { plan }),
    ({ outcome }) =>
      outcome === 'done'
        ? `Skipped the first event of ${named(head)}.`
        : `The first event of ${named(head)} will be skipped when the dead-letter table answers.`,
  );
}

function change<T = Done>(
  what: 'retry' | 'park' | 'skip',
  { pipeline, key, position }: KeyHead,
  planning: object = {},
): Promise<T> {
  return post<T>(pipelinePath(pipeline, `/keys/${what}`), {
    key,
    // The position of a key in the dead-letter table is empty while that table does not answer.
    ...(position === undefined || position === '' ? {} : { position }),
    ...planning,
    ...operatorField(),
  });
}

function named({ key }: KeyHead): string {
  return visible(key, 80);
}
