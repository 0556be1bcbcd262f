import { hash, randomUUID } from 'node:crypto';
import type { ControlStore, HistoryStore, Logger } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import {
  errorFields,
  NAMED_HANDLERS,
  replayHolds,
  storedAs,
  type HistoryConfig,
  type PipelineConfig,
} from '@strandline/delivery';

/*
 * A rebuild clears a key and then reads its events. If event 1 expired or its row was pruned in between, the key could
 * not be restored. A replay therefore pins the history. While a history has a pin, none of its entries expires and no
 * row of its outbox is pruned.
 *
 * The pin covers all rows, because a replay also reads rows that are older than the history, and no entry names those.
 *
 * | Pin       | Lasts                                                      | Holder                           |
 * | --------- | ---------------------------------------------------------- | -------------------------------- |
 * | lease     | while a process reads a range                              | the replay's prefix, then random |
 * | resumable | for a day after an unfinished replay has last begun        | a hash of the replay's name      |
 * | held keys | while a replay holds keys, which may be cleared by then    | `HELD`, one for all replays      |
 *
 * A deletion may be on its way when a pin is taken. So each side writes before it reads: the pruner announces a
 * deletion among the pins and then looks for a pin, and a replay takes its lease and then waits for the announced
 * deletions.
 */
const HELD = 'held keys';
const DELETING = 'deleting ';

/** Milliseconds for which a lease and an announcement outlast a process that has crashed. */
const LEASE = 300_000;
const DELETION = 60_000;

/** Milliseconds for which an unfinished replay without a hold can be resumed for certain. */
const RESUMABLE = 86_400_000;

/** Milliseconds between a replay's looks for announced deletions. */
const POLL_INTERVAL = 100;

type PinConfig = Pick<PipelineConfig, 'name' | 'partition' | 'history' | 'offsets'>;

/**
 * Keeps the history between the attempts at a replay. A replay from `earliest` begins with the entries that would
 * expire next.
 */
export async function pinWhileUnfinished(config: PinConfig, replay: string): Promise<void> {
  const lapsesAt = Date.now() + RESUMABLE;
  await config.history?.store.hold(storedAs(config), { holder: holderOf(replay), cutoff: 0, lapsesAt });
  await pinHeldKeys(config);
}

/**
 * Removes the pins of a finished or abandoned replay, including the leases of killed attempts. Returns whether it had a
 * pin.
 */
export async function unpin(config: PinConfig, replay: string): Promise<boolean> {
  const [store, name] = [config.history?.store, storedAs(config)];
  const holders = await store?.holders?.(name);
  // This must come after the leases are listed and before they are ended. One of them may belong to a new attempt,
  // which has placed its hold by then, so the pin of the held keys takes over.
  await pinHeldKeys(config);
  const own = (holders ?? [holderOf(replay)]).filter((holder) => holder.startsWith(prefixOf(replay)));
  for (const holder of own) await store?.hold(name, { holder, cutoff: 0, lapsesAt: 0 });
  return holders !== undefined && own.length > 0;
}

/**
 * Takes the pin of the held keys if a replay holds any key, and releases it otherwise. The pruner of another pipeline
 * relies on that pin, because it may be unable to read the holds.
 */
export async function pinHeldKeys({ name, partition, history, offsets }: PinConfig): Promise<void> {
  if (history === undefined || partition !== undefined) return;
  const isHeld = await hasReplayHolds(offsets.controls, name);
  if ((await history.store.holders?.(name))?.includes(HELD) === isHeld) return;
  await history.store.hold(name, { holder: HELD, cutoff: 0, lapsesAt: isHeld ? Number.MAX_SAFE_INTEGER : 0 });
}

/**
 * Whether a replay pins the history.
 *
 * @param controls given for the caller's own pipeline. Its holds are then read directly, because the pin of the held
 * keys can lag behind them.
 */
export async function isPinned(
  store: HistoryStore,
  pipeline: string,
  controls?: ControlStore,
): Promise<boolean> {
  const pins = ((await store.holders?.(pipeline)) ?? []).filter((holder) => !holder.startsWith(DELETING));
  if (controls === undefined) return pins.length > 0;
  return pins.some((holder) => holder !== HELD) || hasReplayHolds(controls, pipeline);
}

/**
 * The names of the replays that pin the history. A pin has only a hash of the name, so a replay is found only if it has
 * the default name or holds keys.
 */
export async function pinningReplays(
  store: HistoryStore,
  pipeline: string,
  controls?: ControlStore,
): Promise<string[]> {
  const usual = `${pipeline}-replay`;
  const isUsual =
    (await store.holders?.(pipeline))?.some((holder) => holder.startsWith(prefixOf(usual))) === true;
  const names = new Set(isUsual ? [usual] : []);
  if (controls !== undefined)
    for (const name of [pipeline, pipeline + NAMED_HANDLERS])
      for (const { replay } of replayHolds(await controls.load(name))) names.add(replay);
  return [...names];
}

/** Announces a deletion of outbox rows to the replays of these pipelines. `work` must look for pins before it deletes. */
export async function whileDeleting<T>(
  store: HistoryStore,
  pipelines: readonly string[],
  work: () => Promise<T>,
): Promise<T> {
  // The announcement is stored like a pin, but with this cutoff it keeps no entry from expiring.
  const notice = { holder: DELETING + randomUUID().slice(0, 8), cutoff: Number.MAX_SAFE_INTEGER };
  for (const pipeline of pipelines)
    await store.hold(pipeline, { ...notice, lapsesAt: Date.now() + DELETION });
  // After an error the server may still be deleting, so the announcement is left to lapse.
  const result = await work();
  for (const pipeline of pipelines) await store.hold(pipeline, { ...notice, lapsesAt: 0 });
  return result;
}

/** The lease of a running replay. */
export class Pin {
  readonly #save: (lapsesAt: number) => Promise<void>;
  readonly #isDeleting: () => Promise<boolean>;
  readonly #log: Logger;
  #timer: NodeJS.Timeout | undefined;

  constructor({ store }: HistoryConfig, pipeline: string, replay: string, log: Logger) {
    const pin = { holder: prefixOf(replay) + randomUUID().slice(0, 13), cutoff: 0 };
    this.#save = (lapsesAt) => store.hold(pipeline, { ...pin, lapsesAt });
    this.#isDeleting = async () =>
      (await store.holders?.(pipeline))?.some((one) => one.startsWith(DELETING)) === true;
    this.#log = log;
  }

  /** Takes the lease, and waits for announced deletions. From then on no row is pruned. Call `release` even if this rejects. */
  async take(signal: AbortSignal): Promise<void> {
    await this.#save(Date.now() + LEASE);
    this.#timer = setInterval(() => void this.#try(Date.now() + LEASE), LEASE / 5).unref();
    for (let polls = 1; await this.#isDeleting(); polls += 1) {
      if (polls === 10) this.#log.info({}, 'Waiting for pruning to end its current deletion.');
      await pause(POLL_INTERVAL, signal);
      signal.throwIfAborted();
    }
  }

  /** Idempotent. Never rejects. */
  async release(): Promise<void> {
    if (this.#timer === undefined) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
    await this.#try(0);
  }

  #try(lapsesAt: number): Promise<void> {
    return this.#save(lapsesAt).catch((error: unknown) => {
      this.#log.warn({ err: errorFields(error) }, "cannot update the replay's hold on the history");
    });
  }
}

async function hasReplayHolds(controls: ControlStore, pipeline: string): Promise<boolean> {
  for (const name of [pipeline, pipeline + NAMED_HANDLERS])
    if (replayHolds(await controls.load(name)).length > 0) return true;
  return false;
}

function holderOf(replay: string): string {
  return hash('sha256', replay).slice(0, 36);
}

function prefixOf(replay: string): string {
  return holderOf(replay).slice(0, 20);
}
