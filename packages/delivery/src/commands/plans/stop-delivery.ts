/*
 * The owner delivers a released key's dead letters from memory, and would notice a change of the table only a second or two later.
 * So a skip or discard first has it stop. In the owner's process that is a call. Another process asks through the instance register,
 * as `RetryAll` does: it lists a request with checksums of the keys, and the owner replies with those that are at rest. They stay
 * stopped while the request is listed. Entries expire, so a command that is killed leaves no key stopped for long.
 */
import { randomUUID } from 'node:crypto';
import { crc32 } from 'node:zlib';
import type { InstanceReport } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import { chunksOf } from '../../support/pages.js';
import type { OperationsContext } from '../context.js';
import { publish } from '../messages.js';

/** Milliseconds for which running handler calls are awaited. An owner in another process gets two more, to see the request. */
const WAIT = 5_000;
export const REMOTE_WAIT = 7_000;
export const POLL_INTERVAL = 200;
/** Milliseconds for which a request is listed at most. */
export const LIFETIME = 30_000;
/** An entry has room for 64 KiB. */
const KEYS_PER_ENTRY = 4_000;

export const REQUEST = 'stop-keys';
export const REPLY = 'keys-stopped';

export interface KeysToStop {
  /** The keys whose waiting dead letters the action changes, and those of them that the table shows as released. */
  readonly all: readonly string[];
  readonly released: readonly string[];
  stillReleased(): Promise<ReadonlySet<string>>;
}

export interface Stop {
  /** Whether the key is stopped or unconfirmed. Any other is safe only while it is parked. */
  covers(key: string): boolean;
  /** See `DeadLetterReport.unconfirmed`. */
  unconfirmed(): readonly string[];
  end(): Promise<void>;
}

export async function stopDelivery(context: OperationsContext, keys: KeysToStop): Promise<Stop> {
  const sessions = context.runner.sessions();
  const ends = sessions.map(({ interventions }) => interventions.stop(keys.all));
  const isHere = (key: string): boolean =>
    sessions.some(({ deadLetters }) => deadLetters?.stored(key) !== undefined);
  const covered = new Set([...keys.released, ...keys.all.filter(isHere)]);
  const others = new OtherOwners(context);
  const end = async (): Promise<void> => {
    for (const one of ends) one();
    await others.withdraw();
  };
  try {
    const running = await Promise.all([
      others.ask(
        keys.released.filter((key) => !isHere(key)),
        () => keys.stillReleased(),
      ),
      ...sessions.map(({ interventions }) => interventions.untilAtRest(keys.all, WAIT)),
    ]);
    return {
      covers: (key) => covered.has(key) && !others.parked.has(key),
      unconfirmed: () => [...new Set([...running.flat(), ...others.expired()])],
      end,
    };
  } catch (error) {
    await end();
    throw error;
  }
}

/** One action's requests to the owners in other processes. */
class OtherOwners {
  /** The keys that were not stopped, because they were no longer released. */
  readonly parked = new Set<string>();
  readonly #context: OperationsContext;
  readonly #id = randomUUID();
  readonly #entries = new Set<string>();
  #asked: readonly string[] = [];
  #askedAt = Infinity;

  constructor(context: OperationsContext) {
    this.#context = context;
  }

  /** Returns the keys that may still be running. */
  async ask(keys: readonly string[], stillReleased: KeysToStop['stillReleased']): Promise<readonly string[]> {
    const { name, offsets, signal } = this.#context;
    if (keys.length === 0 || !this.#hasOthers(await offsets.instances.list(name))) return [];
    [this.#asked, this.#askedAt] = [keys, performance.now()];
    for (const [index, chunk] of chunksOf(keys, KEYS_PER_ENTRY).entries()) {
      const id = `${this.#id}.${String(index)}`;
      this.#entries.add(id);
      await publish(this.#context, id, REQUEST, { keys: chunk.map((key) => crc32(key)) }, LIFETIME);
    }
    for (;;) {
      await pause(POLL_INTERVAL, signal);
      const reports = await offsets.instances.list(name);
      const replies = reports.filter(({ id, state }) => state === REPLY && id.startsWith(this.#id));
      for (const { id } of replies) this.#entries.add(id);
      const stopped = new Set(replies.flatMap(checksumsOf));
      const open = this.#hasOthers(reports) ? keys.filter((key) => !stopped.has(crc32(key))) : [];
      // An owner does not reply for a key that it has finished or parked meanwhile.
      const released = open.length === 0 ? null : await stillReleased();
      const running = open.filter((key) => released?.has(key));
      const isLate = performance.now() - this.#askedAt > REMOTE_WAIT || signal.aborted;
      if (running.length > 0 && !isLate) continue;
      for (const key of open) if (released?.has(key) !== true) this.parked.add(key);
      return running;
    }
  }

  /** The keys that an owner may have resumed, because the action has outlasted its request. */
  expired(): readonly string[] {
    return performance.now() - this.#askedAt > LIFETIME ? this.#asked : [];
  }

  async withdraw(): Promise<void> {
    const { name, offsets } = this.#context;
    // Entries that cannot be removed expire.
    for (const id of this.#entries) await offsets.instances.leave(name, id).catch(() => undefined);
  }

  /** An owner that is stopping may still have handler calls. */
  #hasOthers(reports: readonly InstanceReport[]): boolean {
    const owners = reports.filter(
      ({ state, epoch }) => state === 'running' || (state === 'stopping' && epoch),
    );
    return owners.length > Math.min(1, this.#context.runner.sessions().length);
  }
}

export function checksumsOf({ details }: InstanceReport): number[] {
  const { keys } = (details ?? {}) as { readonly keys?: unknown };
  return Array.isArray(keys) ? keys.filter((one): one is number => typeof one === 'number') : [];
}
