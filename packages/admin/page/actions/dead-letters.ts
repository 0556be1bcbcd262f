import { download, pipelinePath, post } from '../api/client.ts';
import { delayAction } from '../state/delayed-action.ts';
import { requestConfirmation } from '../state/confirmation.ts';
import { amount } from '../text/numbers.ts';
import { visible } from '../text/visible.ts';
import { runAction, runActionOnEach, operatorField } from './run-action.ts';

/** A dead-letter filter in the API's format. */
export interface DeadLetterQuery {
  readonly key?: string;
  readonly group?: string;
  readonly type?: string;
  readonly error?: string;
  readonly state?: string;
  readonly olderThan?: number;
  readonly all?: true;
}

/** Releases the keys of the matching dead letters, which then run in order, before newer events. */
export async function retryDeadLetters(
  pipeline: string,
  query: DeadLetterQuery,
  keys: number | null,
): Promise<void> {
  await runAction(
    keys === null ? 'Retry matching' : `Retry ${amount(keys, 'key')}`,
    () =>
      post<{ keys: string[] }>(pipelinePath(pipeline, '/letters/retry'), { ...query, ...operatorField() }),
    ({ keys: released }) =>
      released.length === 0
        ? 'No dead letters to retry.'
        : `${amount(released.length, 'key')} will run again, in order.`,
  );
}

export async function retryKeys(
  pipeline: string,
  keys: readonly string[],
  only: DeadLetterQuery,
): Promise<void> {
  await runActionOnEach(
    'Retry',
    keys,
    (key) => post(pipelinePath(pipeline, '/letters/retry'), { ...only, key, ...operatorField() }),
    'will run again, in order',
  );
}

/** The id of each key's expected first dead letter. If another is first by now, nothing is skipped. */
export type ExpectedHeads = ReadonlyMap<string, string>;

/**
 * Skips each key's first dead letter. The request is delayed, because the key resumes at once and that cannot be
 * undone.
 */
export async function skipDeadLetters(
  pipeline: string,
  heads: ExpectedHeads,
  done: () => void,
): Promise<void> {
  const keys = [...heads.keys()];
  const note = await requestConfirmation({
    title: `Skip the first dead letter of ${keysText(keys)}`,
    text: [
      'The event is marked as skipped without being handled, and the later events of its key run.',
      'You can undo this for ten seconds.',
    ],
    confirm: 'Skip',
    danger: true,
    note: false,
  });
  if (note === null) return;
  delayAction(`Skipping the first dead letter of ${keysText(keys)}.`, () => {
    void runActionOnEach(
      'Skip',
      keys,
      (key) =>
        post(pipelinePath(pipeline, '/letters/skip'), { key, letter: heads.get(key), ...operatorField() }),
      'resumed without the first dead letter',
    ).then(done);
  });
}

/** Discards all dead letters of each key, or those of one group. The request is delayed, as in `skipDeadLetters`. */
export async function discardDeadLetters(
  pipeline: string,
  keys: readonly string[],
  group: string | undefined,
  done: () => void,
): Promise<void> {
  const what = `all dead letters of ${group === undefined ? '' : `group ${visible(group, 80)} in `}${keysText(keys)}`;
  const note = await requestConfirmation({
    title: `Discard ${what}`,
    text: [
      'These events will not be handled. Each key continues with its next event.',
      'You can undo this for ten seconds. After that, they are deleted from the table, so export any that you need first.',
    ],
    confirm: 'Discard',
    danger: true,
    note: false,
  });
  if (note === null) return;
  delayAction(`Discarding ${what}.`, () => {
    void runActionOnEach(
      'Discard',
      keys,
      (key) => post(pipelinePath(pipeline, '/letters/discard'), { key, group, ...operatorField() }),
      group === undefined ? 'resumed after the discard' : 'cleared of that group',
    ).then(done);
  });
}

export async function discardGroup(pipeline: string, group: string, done: () => void): Promise<void> {
  const what = `all dead letters of group ${visible(group, 80)}`;
  const note = await requestConfirmation({
    title: `Discard ${what}`,
    text: [
      'Its waiting and skipped events, in all keys, will not be handled. Events of other groups stay, also in the same keys.',
      'You can undo this for ten seconds.',
    ],
    confirm: 'Discard',
    danger: true,
    note: false,
  });
  if (note === null) return;
  delayAction(`Discarding ${what}.`, () => {
    void runAction(
      'Discard',
      () =>
        post<{ discarded: number }>(pipelinePath(pipeline, '/letters/discard'), {
          group,
          ...operatorField(),
        }),
      ({ discarded }) => `Discarded ${amount(discarded, 'dead letter')}.`,
    ).then(done);
  });
}

export async function exportDeadLetters(
  pipeline: string,
  { state, ...query }: Omit<DeadLetterQuery, 'all'>,
): Promise<void> {
  const name = `${pipeline}-dead-letters.jsonl`;
  await runAction(
    'Export',
    () =>
      download(
        pipelinePath(pipeline, '/letters/export'),
        { ...query, state: state === 'unresolved' ? undefined : state },
        name,
      ),
    () => `Exported ${name}, with payloads.`,
  );
}

function keysText(keys: readonly string[]): string {
  return keys.length === 1 ? visible(keys[0] ?? '', 80) : amount(keys.length, 'key');
}
