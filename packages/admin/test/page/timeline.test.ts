import { expect, test } from 'vitest';
import type { KeyResponse } from '@strandline/admin';
import { mergeAttempts, timelineOf } from '../../page/views/timeline-entries.ts';

const TIMEOUT = { name: 'Error', code: 'TIMEOUT', message: 'no answer' };
const REFUSED = { name: 'Error', code: 'REFUSED', message: 'no stock' };

function failed(
  attempt: number,
  error: typeof TIMEOUT,
  position = '0/1:1',
): KeyResponse['happenings'][number] {
  return { at: `2026-05-01T12:00:0${String(attempt)}Z`, what: 'failed', position, attempt, error };
}

function keyWith(...happenings: KeyResponse['happenings']): KeyResponse {
  return {
    key: '42',
    owned: true,
    wait: null,
    strand: null,
    waiting: [],
    parked: null,
    held: null,
    paused: null,
    letters: [],
    lettersError: null,
    happenings,
  };
}

test('consecutive attempts with the same error are one entry', () => {
  const entries = mergeAttempts(
    timelineOf(keyWith(failed(1, TIMEOUT), failed(2, TIMEOUT), failed(3, TIMEOUT), failed(4, REFUSED))),
  );
  expect(entries.map(({ text, error }) => [text, error])).toEqual([
    ['attempt 4, at 0/1:1', 'REFUSED: no stock'],
    ['attempts 1 to 3, at 0/1:1', 'TIMEOUT: no answer'],
  ]);
  expect(entries[1]?.at).toBe('2026-05-01T12:00:03Z');
});

test('attempts are not merged across another entry or another event', () => {
  const retried = { at: '2026-05-01T12:00:01.500Z', what: 'retried' as const, by: 'ada' };
  const apart = keyWith(failed(1, TIMEOUT), retried, failed(2, TIMEOUT), failed(3, TIMEOUT, '0/2:1'));
  expect(mergeAttempts(timelineOf(apart)).map(({ text }) => text)).toEqual([
    'attempt 3, at 0/2:1',
    'attempt 2, at 0/1:1',
    'by ada',
    'attempt 1, at 0/1:1',
  ]);
});

type DeadLetter = NonNullable<KeyResponse['letters']>[number];

function letter(id: number, reason: string, error: DeadLetter['error'] = null): DeadLetter {
  const event = { id: String(id), type: null, position: `0/${String(id)}:1` };
  const parkedAt = new Date(id * 1_000).toISOString();
  return {
    id: String(id),
    state: 'waiting',
    reason,
    parkedAt,
    event,
    attempts: 0,
    lastFailedAt: null,
    error,
    history: [],
  };
}

const LETTERS = [
  letter(1, 'failed', REFUSED),
  ...Array.from({ length: 11 }, (_, n) => letter(n + 2, 'behind')),
];

test('dead letters that were stored for the same reason are one entry', () => {
  expect(timelineOf({ ...keyWith(), letters: LETTERS }).map(({ text }) => text)).toEqual([
    '11 dead letters for events 2 to 12, stored because an earlier event of the key is parked',
    'dead letter for event 1, stored because its handler failed permanently',
  ]);
});
