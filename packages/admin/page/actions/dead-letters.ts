import type {
  DiscardedResponse,
  LetterPlanResponse,
  RetriedResponse,
  SkippedResponse,
} from '@strandline/admin';
import { download, pipelinePath, post } from '../api/client.ts';
import { delayAction } from '../state/delayed-action.ts';
import { requestConfirmation } from '../state/confirmation.ts';
import { notify } from '../state/notices.ts';
import { amount } from '../text/numbers.ts';
import { keyLines, keysText, retriedText, unconfirmedText } from '../text/plans.ts';
import { visible } from '../text/visible.ts';
import { askForPlan, runAction, runActionOnEach, operatorField } from './run-action.ts';

/** A dead-letter filter in the API's format. */
export interface DeadLetterQuery {
  readonly key?: string;
  readonly keys?: readonly string[];
  readonly group?: string;
  readonly type?: string;
  readonly error?: string;
  readonly state?: string;
  readonly olderThan?: number;
  readonly all?: true;
}

const UNDO =
  'You can undo this for ten seconds. If someone retries or changes these events by then, nothing is done.';

/** Releases the keys of the matching waiting dead letters, which then run in order, before newer events. */
export async function retryDeadLetters(pipeline: string, query: DeadLetterQuery): Promise<void> {
  await runAction('Retry', () => send<RetriedResponse>(pipeline, 'retry', query), retriedText);
}

/** @param confirmed called when the operator has confirmed the plan, as in the actions below */
export async function retrySkipped(
  pipeline: string,
  query: DeadLetterQuery,
  confirmed: () => void,
): Promise<void> {
  const plan = await planOf(pipeline, 'retry', { ...query, state: 'skipped' });
  if (plan === null) return;
  const title = `Deliver ${amount(plan.skipped, 'skipped event')} out of order`;
  if (!(await confirm(title, [plan.summary, ...keyLines([plan])], 'Retry'))) return;
  confirmed();
  await runAction('Retry', () => send<RetriedResponse>(pipeline, 'retry', { plan }), retriedText);
}

/** The id of each key's first listed dead letter. If another is first, nothing is skipped. */
export type ExpectedHeads = ReadonlyMap<string, string>;

/**
 * Skips each key's first dead letter. The request is delayed, because the key resumes at once and that cannot be
 * undone.
 */
export async function skipDeadLetters(
  pipeline: string,
  heads: ExpectedHeads,
  confirmed: () => void,
): Promise<void> {
  const plans = new Map<string, LetterPlanResponse>();
  for (const [key, letter] of heads) {
    const plan = await planOf(pipeline, 'skip', { key, letter });
    if (plan === null) return;
    plans.set(key, plan);
  }
  const keys = [...plans.keys()];
  const text = [
    `${amount(keys.length, 'event is', 'events are')} marked as skipped without being handled, and the later events of each key run.`,
    ...keyLines([...plans.values()]),
    UNDO,
  ];
  if (!(await confirm(`Skip the first dead letter of ${keysText(keys)}`, text, 'Skip'))) return;
  confirmed();
  delayAction(`Skipping the first dead letter of ${keysText(keys)}.`, () => {
    void runActionOnEach(
      'Skip',
      keys,
      (key) => send<SkippedResponse>(pipeline, 'skip', { plan: plans.get(key) }),
      (results) =>
        `Skipped the first dead letter of ${amount(results.length, 'key')}.` +
        unconfirmedText(results.flatMap(({ unconfirmed }) => unconfirmed)),
    );
  });
}

/** Discards the matching dead letters of some keys or of a group. The request is delayed, as in `skipDeadLetters`. */
export async function discardDeadLetters(
  pipeline: string,
  query: DeadLetterQuery,
  confirmed: () => void,
): Promise<void> {
  const plan = await planOf(pipeline, 'discard', query);
  if (plan === null) return;
  const group = query.group === undefined ? '' : `group ${visible(query.group, 80)} in `;
  const whose = `${group}${keysText(
    plan.keys.map(({ key }) => key),
    plan.keyCount,
  )}`;
  const what = `${amount(plan.events, 'dead letter')} of ${whose}`;
  const text = [
    plan.summary,
    ...keyLines([plan]),
    `${UNDO} Otherwise they are deleted from the table, so export any that you need first.`,
  ];
  if (!(await confirm(`Discard ${what}`, text, 'Discard'))) return;
  confirmed();
  delayAction(`Discarding ${what}.`, () => {
    void runAction(
      'Discard',
      () => send<DiscardedResponse>(pipeline, 'discard', { plan }),
      ({ discarded, resumed, unconfirmed }) =>
        `Discarded ${amount(discarded, 'dead letter')} of ${whose}.` +
        (resumed.length === 0 ? '' : ` ${amount(resumed.length, 'key')} resumed after the discard.`) +
        unconfirmedText(unconfirmed),
    );
  });
}

export async function exportDeadLetters(
  pipeline: string,
  query: Omit<DeadLetterQuery, 'all' | 'keys'>,
): Promise<void> {
  const name = `${pipeline}-dead-letters.jsonl`;
  await runAction(
    'Export',
    () => download(pipelinePath(pipeline, '/letters/export'), { ...query }, name),
    () => `Exported ${name}, with payloads.`,
  );
}

type Action = LetterPlanResponse['request']['action'];

function send<T>(pipeline: string, action: Action, body: object): Promise<T> {
  return post<T>(pipelinePath(pipeline, `/letters/${action}`), { ...body, ...operatorField() });
}

/** Null, after a notice, if there is no plan or nothing in it. */
async function planOf(pipeline: string, action: Action, body: object): Promise<LetterPlanResponse | null> {
  const plan = await askForPlan(action, () =>
    send<{ plan: LetterPlanResponse }>(pipeline, action, { ...body, dryRun: true }),
  );
  if (plan?.events !== 0) return plan;
  notify(plan.summary);
  return null;
}

async function confirm(title: string, text: readonly string[], button: string): Promise<boolean> {
  return (await requestConfirmation({ title, text, confirm: button, danger: true, note: false })) !== null;
}
