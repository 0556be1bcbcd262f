import type {
  CommitResult,
  ControlStore,
  InstanceStore,
  Offset,
  OffsetSeed,
  OffsetStore,
} from '@strandline/core';
import { isCommand } from '../scenario.js';
import { FaultyCalls } from './faulty-calls.js';
import type { Member } from './member.js';
import type { World } from './world.js';

/** The methods that a running pipeline uses. The others serve operator commands. */
type UsedMethods = Pick<
  OffsetStore,
  'name' | 'load' | 'replaced' | 'claim' | 'commit' | 'instances' | 'controls' | 'close'
>;

/** The simulation does not read instance reports. */
const noInstances: InstanceStore = {
  report: () => Promise.resolve(),
  leave: () => Promise.resolve(),
  list: () => Promise.resolve([]),
};

/** One process's connection to the shared in-memory offset store, over a faulty network. */
export class SimulatedOffsets implements UsedMethods {
  readonly name = 'simulated';
  readonly instances = noInstances;
  readonly controls: ControlStore;
  readonly #calls: FaultyCalls;
  readonly #world: World;
  readonly #member: Member;

  constructor(world: World, member: Member) {
    this.#world = world;
    this.#member = member;
    this.#calls = new FaultyCalls(world, member, {
      purpose: 'offsets',
      fates: ['lost', 'unanswered', 'late'],
      code: 'OFFSETS_UNAVAILABLE',
      isAway: () => world.offsetsAway > 0,
    });
    // Without operator commands the controls bypass the network, so that their polls do not change a seed's draws.
    this.controls = world.scenario.faults.some(isCommand)
      ? faultyControls(world.offsets.controls, this.#calls, () => {
          world.promises.wasCutOff(member);
        })
      : world.offsets.controls;
  }

  load(pipeline: string): Promise<Offset | null> {
    return this.#calls.call(() => this.#world.offsets.load(pipeline));
  }

  /** No schedule moves the offset. It bypasses the network, so that it does not change a seed's draws. */
  replaced(): Promise<null> {
    return Promise.resolve(null);
  }

  claim(pipeline: string, seed: OffsetSeed, revision?: number): Promise<Offset> {
    return this.#calls.call(() => this.#world.offsets.claim(pipeline, seed, revision));
  }

  commit(pipeline: string, offset: Offset): Promise<CommitResult> {
    const { promises } = this.#world;
    promises.sent(this.#member, withAhead(offset));
    return this.#calls.call(
      async () => {
        const result = await this.#world.offsets.commit(pipeline, offset);
        if (result === 'saved' || result === 'restored') promises.saved(withAhead(offset));
        return result;
      },
      {
        answered: (result) => {
          if (result === 'saved' || result === 'restored') promises.acknowledged(withAhead(offset));
        },
      },
    );
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

/** The events that have settled since the checkpoint count as saved: a crash must not repeat them. */
function withAhead(offset: Offset): Offset {
  const { completed } =
    (JSON.parse(offset.identity['ahead'] ?? 'null') as Pick<Offset, 'completed'> | null) ?? offset;
  return { ...offset, completed };
}

function faultyControls(controls: ControlStore, calls: FaultyCalls, failed: () => void): ControlStore {
  const call = <T>(work: () => Promise<T>): Promise<T> => {
    const answer = calls.call(work);
    answer.catch(failed);
    return answer;
  };
  return {
    load: (pipeline) => call(() => controls.load(pipeline)),
    newer: (pipeline, revision) => call(() => controls.newer(pipeline, revision)),
    change: (pipeline, read, by) => call(() => controls.change(pipeline, read, by)),
  };
}
