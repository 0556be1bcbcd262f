import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { PartitionQueue } from '../../src/relay/producer/partition-queue.js';
import { Submission } from '../../src/relay/producer/submission.js';
import { verdictOf, type BatchOutcome } from '../../src/relay/producer/verdict.js';
import { encodeRecord } from '../../src/relay/wire/record.js';
import { testLog } from './fixtures.js';
import { PartitionLog, sequencesOf } from './partition-log.js';

const context = { signal: new AbortController().signal, log: testLog() };
const reason = (code: string): Error => new Error(code);

function queueOf(limits = { events: 100, bytes: 1_000_000 }): PartitionQueue {
  const queue = new PartitionQueue({ topic: 't', partition: 0, leader: 1 }, limits, 'none');
  queue.identify({ producerId: 7n, epoch: 0 });
  return queue;
}

interface Outcome {
  /** `open`, `written`, or the error's message. */
  end: string;
}

/** Submits records with these names, as one handler call would. */
function add(queue: PartitionQueue, ...names: string[]): Submission & Outcome {
  const records = names.map((name) => encodeRecord({ key: 'k', value: name, headers: [], timestamp: 0 }));
  const outcome: Outcome = { end: 'open' };
  const written = (): void => {
    outcome.end = 'written';
  };
  const failed = (error: unknown): void => {
    outcome.end = (error as Error).message;
  };
  const submission = new Submission(0, records.length, context, 0, { size: 0 }, written, failed);
  queue.add(submission, records);
  return Object.defineProperty(submission, 'end', { get: () => outcome.end }) as Submission & Outcome;
}

/** Gives the queue the next epoch if it needs one, as the producer does. */
function seal(queue: PartitionQueue): Buffer | null {
  queue.dropEnded();
  const { outdated } = queue;
  if (outdated !== null) queue.identify({ ...outdated, epoch: outdated.epoch + 1 });
  return queue.seal();
}

function next(queue: PartitionQueue): ReturnType<typeof sequencesOf> | null {
  const bytes = seal(queue);
  if (bytes === null) return null;
  queue.sent();
  return sequencesOf(bytes);
}

const retry: BatchOutcome = { kind: 'retry', code: 'REQUEST_TIMED_OUT' };
const written: BatchOutcome = { kind: 'written' };

describe('a batch whose outcome is unknown', () => {
  test('is resent byte for byte, even if more records have arrived', () => {
    const queue = queueOf();
    add(queue, 'a', 'b');
    const first = queue.seal();
    queue.sent();
    add(queue, 'c');
    queue.settleUnknown();
    expect(queue.seal()).toBe(first);
    queue.sent();
    queue.settle(retry, reason);
    expect(queue.seal()).toBe(first);
    queue.sent();
    queue.settle(written, reason);
    expect(next(queue)).toMatchObject({ names: ['c'], epoch: 0, sequence: 2 });
  });

  test('is dropped when all its submissions have ended, and the next batch has a new epoch', () => {
    const queue = queueOf();
    const [a, b] = [add(queue, 'a'), add(queue, 'b')];
    expect(next(queue)).toMatchObject({ names: ['a', 'b'], epoch: 0 });
    queue.settleUnknown();
    a.fail(new Error('stopped'));
    // One submission is still pending, so the same bytes are resent.
    expect(next(queue)).toMatchObject({ names: ['a', 'b'], epoch: 0 });
    queue.settleUnknown();
    b.fail(new Error('stopped'));
    add(queue, 'c');
    expect(next(queue)).toMatchObject({ names: ['c'], epoch: 1, sequence: 0 });
  });
});

describe('a sweep', () => {
  const record = encodeRecord({ key: 'k', value: 'v', headers: [], timestamp: 0 });
  const waits = (since: number, signal: AbortSignal, pending = { size: 0 }): Submission & Outcome => {
    const outcome: Outcome = { end: 'open' };
    const end = (what: string) => (): void => {
      outcome.end = what;
    };
    const submission = new Submission(
      0,
      1,
      { signal, log: testLog() },
      since,
      pending,
      end('written'),
      end('aborted'),
    );
    return Object.defineProperty(submission, 'end', { get: () => outcome.end }) as Submission & Outcome;
  };

  test('fails only the old, aborted submissions, whether or not they were sent', () => {
    const queue = queueOf({ events: 1, bytes: 1_000_000 });
    const gone = AbortSignal.abort(new Error('stopped'));
    const submissions = [waits(0, gone), waits(1, context.signal), waits(1, gone), waits(2, gone)];
    for (const submission of submissions) queue.add(submission, [record]);
    next(queue);
    expect(queue.oldest).toBe(submissions[0]);
    queue.sweep(1);
    expect(submissions.map(({ end }) => end)).toEqual(['aborted', 'open', 'aborted', 'open']);
    expect(queue.oldest).toBe(submissions[1]);
  });

  test('and a later response end a submission only once', () => {
    const pending = { size: 0 };
    const queue = queueOf();
    const submissions = [waits(0, AbortSignal.abort(), pending), waits(0, context.signal, pending)];
    for (const submission of submissions) queue.add(submission, [record]);
    next(queue);
    expect(pending.size).toBe(2);
    queue.sweep(0);
    expect(pending.size).toBe(1);
    queue.settle(written, reason);
    expect(pending.size).toBe(0);
    expect(submissions.map(({ end }) => end)).toEqual(['aborted', 'written']);
    expect(queue.oldest).toBeNull();
  });
});

describe('a batch that was certainly not written', () => {
  test('passes its sequence numbers on to the next batch', () => {
    const queue = queueOf();
    const submission = add(queue, 'a');
    next(queue);
    queue.settle(verdictOf({ code: 'TOPIC_AUTHORIZATION_FAILED', recordIndexes: [] }), reason);
    expect(submission.end).toBe('TOPIC_AUTHORIZATION_FAILED');
    add(queue, 'b');
    expect(next(queue)).toMatchObject({ names: ['b'], epoch: 0, sequence: 0 });
  });

  test('forces a new epoch if it was sent before, because a copy may be in transit', () => {
    const queue = queueOf();
    add(queue, 'a');
    next(queue);
    queue.settleUnknown();
    next(queue);
    queue.settle({ kind: 'refused', code: 'TOPIC_AUTHORIZATION_FAILED' }, reason);
    add(queue, 'b');
    expect(next(queue)).toMatchObject({ names: ['b'], epoch: 1, sequence: 0 });
  });

  test('fails only the records that the broker names', () => {
    const queue = queueOf();
    const [a, b, c] = [add(queue, 'a'), add(queue, 'b'), add(queue, 'c')];
    next(queue);
    queue.settle({ kind: 'invalid', code: 'INVALID_RECORD', recordIndexes: [1] }, reason);
    expect(next(queue)).toMatchObject({ names: ['a', 'c'], sequence: 0 });
    queue.settle(written, reason);
    expect([a.end, b.end, c.end]).toEqual(['written', 'INVALID_RECORD', 'written']);
  });

  test('is bisected until the oversized record is alone, and no other record fails', () => {
    const queue = queueOf();
    const submissions = ['a', 'b', 'LARGE', 'c', 'd'].map((name) => add(queue, name));
    const sent: (readonly string[])[] = [];
    for (let batch = next(queue); batch !== null; batch = next(queue)) {
      sent.push(batch.names);
      const tooLarge: BatchOutcome = { kind: 'too-large', code: 'MESSAGE_TOO_LARGE' };
      queue.settle(batch.names.includes('LARGE') ? tooLarge : written, reason);
    }
    expect(submissions.map(({ end }) => end)).toEqual([
      'written',
      'written',
      'MESSAGE_TOO_LARGE',
      'written',
      'written',
    ]);
    expect(sent.map((names) => names.join(' '))).toEqual([
      'a b LARGE c d',
      'a b LARGE',
      'a b',
      'LARGE c d',
      'LARGE c',
      'LARGE',
      'c d',
    ]);
    add(queue, 'e');
    add(queue, 'f');
    add(queue, 'g');
    expect(next(queue)?.names).toEqual(['e', 'f', 'g']);
  });

  test('drops the remaining records of a failed submission', () => {
    const queue = queueOf();
    const submission = add(queue, 'a', 'b', 'c');
    next(queue);
    queue.settle({ kind: 'invalid', code: 'INVALID_RECORD', recordIndexes: [1] }, reason);
    expect(submission.end).toBe('INVALID_RECORD');
    expect(next(queue)).toBeNull();
  });
});

describe('sequence numbers', () => {
  test('restart in a new epoch, with the same records, after an out-of-order error', () => {
    const queue = queueOf();
    add(queue, 'a');
    next(queue);
    queue.settle(written, reason);
    add(queue, 'b');
    expect(next(queue)).toMatchObject({ sequence: 1 });
    queue.settle(verdictOf({ code: 'OUT_OF_ORDER_SEQUENCE_NUMBER', recordIndexes: [] }), reason);
    add(queue, 'c');
    expect(next(queue)).toMatchObject({ names: ['b', 'c'], epoch: 1, sequence: 0 });
  });

  test('keep the records queued until a new epoch is available', () => {
    const queue = queueOf();
    add(queue, 'a');
    next(queue);
    queue.settle({ kind: 'out-of-sequence', code: 'UNKNOWN_PRODUCER_ID' }, reason);
    expect(queue.seal()).toBeNull();
    expect([queue.idAndEpoch, queue.outdated, queue.length]).toEqual([null, { producerId: 7n, epoch: 0 }, 1]);
    queue.identify({ producerId: 8n, epoch: 0 });
    expect(next(queue)).toMatchObject({ names: ['a'], producerId: 8n, epoch: 0, sequence: 0 });
  });
});

test('batches are filled to their limits, and a larger record is sent alone', () => {
  const queue = queueOf({ events: 3, bytes: 300 });
  const large = 'x'.repeat(400);
  for (const name of ['a', 'b', 'c', 'd', large, 'e']) add(queue, name);
  const sent: number[] = [];
  for (let batch = next(queue); batch !== null; batch = next(queue)) {
    sent.push(batch.names.length);
    queue.settle(written, reason);
  }
  expect(sent).toEqual([3, 1, 1, 1]);
});

/** One action of a caller, or one network or broker fault. */
const step = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({ do: fc.constant('add' as const), records: fc.integer({ min: 1, max: 4 }) }),
  },
  { weight: 8, arbitrary: fc.record({ do: fc.constant('send' as const) }) },
  { weight: 3, arbitrary: fc.record({ do: fc.constant('lose answer' as const) }) },
  { weight: 3, arbitrary: fc.record({ do: fc.constant('lose request' as const) }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('late copy' as const) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('forget' as const) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('abort' as const) }) },
);

describe('with lost, late and repeated requests', () => {
  test.each([
    ['no record is lost, reordered or duplicated', false],
    ['no record is lost or reordered when callers abort', true],
  ])('%s', async (_, aborts) => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const queue = queueOf({ events: 5, bytes: 1_000_000 });
        const log = new PartitionLog('LARGE');
        const copies: Buffer[] = [];
        const submissions: {
          readonly submission: Submission & Outcome;
          readonly names: readonly string[];
        }[] = [];
        let made = 0;
        const send = (fault: 'lose answer' | 'lose request' | null): void => {
          const bytes = seal(queue);
          if (bytes === null) return;
          queue.sent();
          copies.push(bytes);
          if (fault === 'lose request') queue.settleUnknown();
          else {
            const response = log.append(bytes);
            if (fault === null) queue.settle(verdictOf(response), reason);
            else queue.settleUnknown();
          }
        };
        for (const one of steps) {
          if (one.do === 'add') {
            const names = Array.from(
              { length: one.records },
              () => `${String((made += 1))}${made % 13 === 0 ? 'LARGE' : ''}`,
            );
            submissions.push({ submission: add(queue, ...names), names });
          } else if (one.do === 'send') send(null);
          else if (one.do === 'late copy') {
            const [copy] = copies.splice(Math.floor(copies.length / 2), 1);
            if (copy !== undefined) log.append(copy);
          } else if (one.do === 'forget') {
            // A broker forgets a producer only after a day. No request is in transit for so long, unless it is never
            // answered.
            if (queue.failedAttempts > 0) continue;
            log.forget();
            copies.length = 0;
          } else if (one.do === 'abort') {
            if (aborts)
              submissions
                .find(({ submission }) => !submission.hasEnded)
                ?.submission.fail(new Error('stopped'));
          } else send(one.do);
        }
        for (let left = 0; queue.length > 0 && left < 500; left += 1) send(null);
        expect(queue.length).toBe(0);

        const number = (name: string): number => Number.parseInt(name, 10);
        // Records may be repeated, but their first occurrences are in order.
        const firsts = [...new Set(log.names)];
        expect(firsts.map(number)).toEqual(firsts.map(number).toSorted((a, b) => a - b));
        if (!aborts) expect(log.names).toEqual(firsts);
        for (const { submission, names } of submissions) {
          if (submission.end === 'written') expect(firsts).toEqual(expect.arrayContaining([...names]));
          // A failed submission wrote nothing after its failing record.
          if (submission.end === 'MESSAGE_TOO_LARGE') {
            const culprit = names.findIndex((name) => name.endsWith('LARGE'));
            for (const name of names.slice(culprit)) expect(firsts).not.toContain(name);
          }
        }
      }),
      { numRuns: 2_000 },
    );
  });
});
