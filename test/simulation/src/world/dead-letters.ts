import type { DeadLetterStore, DeadLetterResult } from '@strandline/core';
import { FaultyCalls, type FaultyCallsOptions } from './faulty-calls.js';
import type { Member } from './member.js';
import type { World } from './world.js';

/** One process's connection to the shared in-memory dead-letter table, over a faulty network. */
export function simulatedLetters(world: World, member: Member): DeadLetterStore {
  const store = world.letters.store();
  const { promises } = world;
  const network: FaultyCallsOptions = {
    purpose: 'letters',
    // A transaction that timed out can still commit, and a retry waits for its lock.
    fates: ['lost', 'unanswered', 'late'],
    unfinished: world.unfinishedLetters,
    code: 'LETTERS_UNAVAILABLE',
    isAway: () => world.lettersAway > 0,
  };
  const calls = new FaultyCalls(world, member, network);
  // The record of a session's first handler call has draws of its own, so that it does not change those of a seed.
  const firstCalls = new FaultyCalls(world, member, { ...network, purpose: 'first call' });
  let announced = 0;
  const noted = async (work: Promise<DeadLetterResult>, note: () => void): Promise<DeadLetterResult> => {
    const result = await work;
    if (result === 'stored') note();
    return result;
  };
  const { checkpoints } = store;
  const skipFailed = store.skipFailed?.bind(store);
  return {
    name: 'simulated',
    ...(checkpoints && {
      checkpoints: {
        load: (pipeline) => calls.call(() => checkpoints.load(pipeline), { onlyReads: true }),
        list: () => calls.call(() => checkpoints.list(), { onlyReads: true }),
        // No schedule replaces this server.
        server: () => Promise.resolve('simulated'),
        save: (fence, checkpoint) =>
          calls.call(async () => {
            const result = await checkpoints.save(fence, checkpoint);
            if (result === 'stored') promises.checkpointed(checkpoint);
            return result;
          }),
      },
    }),
    ...(checkpoints &&
      skipFailed && {
        skipFailed: (fence, letter, failure) =>
          calls.call(() =>
            noted(skipFailed(fence, letter, failure), () => {
              promises.leftOut(letter.event);
            }),
          ),
      }),
    claim: (fence, watermark) => calls.call(() => store.claim(fence, watermark)),
    park: (fence, key, letters, where, limits, retryAt) =>
      calls.call(() =>
        noted(store.park(fence, key, letters, where, limits, retryAt), () => {
          if (letters.some(({ reason }) => reason === 'crash')) promises.suspects('blame');
          for (const { event, reason } of letters) {
            promises.stored(event);
            world.groups?.stored(event, reason === 'failed');
            world.waits?.stored(world.log.rowOf(event), reason);
          }
        }),
      ),
    skip: (fence, letter, limits) =>
      calls.call(() =>
        noted(store.skip(fence, letter, limits), () => {
          promises.leftOut(letter.event);
        }),
      ),
    read: (...args) => calls.call(() => store.read(...args), { onlyReads: true }),
    handled: (fence, letters) =>
      calls.call(() =>
        noted(store.handled(fence, letters), () => {
          for (const { event } of letters) promises.letterHandled(event);
        }),
      ),
    remove: (fence, letters) =>
      calls.call(() =>
        noted(store.remove?.(fence, letters) ?? store.handled(fence, letters), () => {
          for (const { event } of letters) promises.letterHandled(event);
        }),
      ),
    failed: (fence, letter, failure, retryAt) =>
      calls.call(() =>
        noted(store.failed(fence, letter, failure, retryAt), () => {
          world.groups?.stored(letter.event, true);
          world.waits?.stored(world.log.rowOf(letter.event), 'failed');
        }),
      ),
    unpark: (fence, key) => calls.call(() => store.unpark(fence, key)),
    released: (fence, limit) => calls.call(() => store.released(fence, limit), { onlyReads: true }),
    prune: (fence, isSettled, limit) => calls.call(() => store.prune(fence, isSettled, limit)),
    suspect: (fence, identity) => {
      const isFirst = announced !== fence.epoch;
      announced = fence.epoch;
      promises.calls(fence.epoch);
      if (identity !== null) promises.suspects('search');
      return (isFirst ? firstCalls : calls).call(() => store.suspect(fence, identity));
    },
    release: (fence) => calls.call(() => store.release(fence)),
    desk: () => ({
      ...store.desk(),
      async skipHead(pipeline, key, letter, check) {
        world.unfinishedLetters.finish();
        const skipped = await store.desk().skipHead(pipeline, key, letter, check);
        // Only an operator's command on that key excuses it.
        if (
          skipped !== null &&
          world.scenario.faults.some((one) => one.kind === 'skip now' && one.key === key)
        )
          promises.leftOut(skipped.event);
        return skipped;
      },
      // Only the events of a group that the operator has named are excused. Any other would count as lost.
      async resolve(pipeline, ids, action, check) {
        world.unfinishedLetters.finish();
        const waiting = world.letters
          .all(pipeline)
          .filter(({ id, state }) => state === 'waiting' && ids.includes(String(id)));
        const resolved = store.desk().resolve?.(pipeline, ids, action, check);
        for (const { state, event } of waiting)
          if (state === 'discarded' && world.destination.removed.has(world.log.rowOf(event).group))
            world.promises.leftOut(event);
        return resolved ?? Promise.reject(new Error('no resolve'));
      },
    }),
    close: () => Promise.resolve(),
  };
}
