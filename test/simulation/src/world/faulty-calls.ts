import { StrandlineError } from '@strandline/core';
import type { Purpose } from '../draws.js';
import type { Member } from './member.js';
import { UnfinishedWork } from './unfinished-work.js';
import type { World } from './world.js';

/** The outcome of one network call. */
export type Fate =
  | 'answered'
  /** The request is not applied, and the caller times out. */
  | 'lost'
  /** The request is applied, but the caller times out. */
  | 'unanswered'
  /** The request is applied after the caller has timed out. */
  | 'late';

export interface FaultyCallsOptions {
  readonly purpose: Extract<Purpose, 'offsets' | 'letters' | 'first call'>;
  readonly fates: readonly Exclude<Fate, 'answered'>[];
  readonly code: string;
  readonly isAway: () => boolean;
  /** Shared by all processes, for a store whose calls wait for each other's locks. */
  readonly unfinished?: UnfinishedWork;
}

export interface CallOptions<T> {
  /** Called when the caller receives the reply. */
  readonly answered?: (answer: T) => void;
  /** The call takes no lock, so it can overtake unfinished writes. */
  readonly onlyReads?: boolean;
}

/** Share of the calls that go wrong while there are faults. */
const FAULTS = 0.12;
/** Milliseconds after which a caller gives up. */
const TIMEOUT = 25;
/** The longest time between a timeout and the late application of its request, in milliseconds. */
const LATEST = 80;

/** The calls of one process to a remote store, which may be slow, lost, unanswered or applied after their timeout. */
export class FaultyCalls {
  readonly #world: World;
  readonly #member: Member;
  readonly #options: FaultyCallsOptions;
  readonly #unfinished: UnfinishedWork;
  #count = 0;

  constructor(world: World, member: Member, options: FaultyCallsOptions) {
    this.#world = world;
    this.#member = member;
    this.#options = options;
    this.#unfinished = options.unfinished ?? new UnfinishedWork();
  }

  /** @param work runs on the store when the request arrives */
  call<T>(
    work: () => Promise<T>,
    { answered = () => undefined, onlyReads = false }: CallOptions<T> = {},
  ): Promise<T> {
    this.#count += 1;
    const { clock } = this.#world;
    const member = this.#member;
    if (member.isDead) return new Promise(() => undefined);
    const nth = this.#count;
    const fate = this.#fate();
    const time = this.#world.draws.between(0.1, 6, `${this.#options.purpose} time`, member.life, nth);
    return new Promise((resolve, reject) => {
      const failed = (error: unknown): void => {
        clock.answer(member, 0, () => {
          reject(error instanceof Error ? error : new Error(String(error)));
        });
      };
      if (fate === 'answered') {
        this.#arrive(time / 2, nth, onlyReads, () => {
          work().then((answer) => {
            clock.answer(member, time / 2, () => {
              answered(answer);
              resolve(answer);
            });
          }, failed);
        });
        return;
      }
      clock.answer(member, TIMEOUT, () => {
        reject(this.#unavailable());
      });
      const unheard = (): void => void work().catch(failed);
      if (fate === 'unanswered') this.#arrive(time, nth, onlyReads, unheard);
      if (fate === 'late') clock.after(TIMEOUT + (time / 6) * LATEST, this.#unfinished.add(unheard));
    });
  }

  #arrive(delay: number, nth: number, onlyReads: boolean, work: () => void): void {
    const { clock, draws } = this.#world;
    const member = this.#member;
    clock.after(delay, () => {
      // A request that is in flight when its process dies may or may not arrive.
      if (member.isDead && draws.unit('lost request', member.life, nth) < 0.5) return;
      if (!onlyReads) this.#options.unfinished?.finish();
      work();
    });
  }

  #fate(): Fate {
    const { draws, isQuiet, scenario } = this.#world;
    const { purpose, fates, isAway } = this.#options;
    if (isAway()) return 'lost';
    if (isQuiet || scenario.grouping?.timed) return 'answered';
    const drawn = draws.unit(purpose, this.#member.life, this.#count) / FAULTS;
    return drawn >= 1 ? 'answered' : (fates[Math.floor(drawn * fates.length)] ?? 'answered');
  }

  #unavailable(): StrandlineError {
    return new StrandlineError(this.#options.code, 'The simulated store is away.', 'Wait.', {
      transient: true,
    });
  }
}
