import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { releaseOf } from '../report/advice.js';
import {
  advise,
  callRecordOf,
  eventsIn,
  strandline,
  warning,
  type Controls,
  type HeldKey,
  type Logger,
} from '@strandline/core';
import { pause } from '@strandline/core/timing';
import {
  ENDED_REPLAY,
  entryKey,
  errorFields,
  NOT_CALLED,
  PipelineError,
  REPLAY_PROCESS,
  type AnyHandler,
  type InstanceReporter,
} from '@strandline/delivery';
import { beginTurn, inheritsKeys, joinQueue, type Holder } from './hold-queue.js';
import { editHolds, heartbeatOf, heartbeats, type ReplayHost } from './hold-store.js';
import { noteOf, noteText, withNote } from '../request/hold-note.js';
import { LiveHandlers } from './live-handlers.js';
import type { ReplayRequest } from '../request/options.js';
import { storedMode } from '../request/range.js';

/** Milliseconds between polls while waiting, and between checks of the hold while the replay runs. */
const POLL_INTERVAL = 100;
const CHECK = 1_000;
/** Polls before a wait for the owner's commit is logged, and between such lines. */
const WARN = { after: 20, every: 300 };

interface LiveHoldOptions {
  readonly live: ReplayHost;
  readonly request: ReplayRequest;
  /** The keys to hold. Undefined stands for all keys. */
  readonly keys: readonly (string | undefined)[];
  /** Whether the owner may finish the replay after a crash. */
  readonly automatic: boolean;
  /** Milliseconds to wait for handlers of other processes. */
  readonly timeout: number;
  readonly signal: AbortSignal;
  readonly log: Logger;
}

/**
 * A replay's hold on its keys. While a key is replayed through the live handler, its live events wait, and so do other
 * replays of that key. `hold-queue.ts` has the stored states. The methods are called in this order:
 *
 *     place ──► (the replay fixes its end and claims its offset) ──► own ──► begin ──► release   (finished, or never begun)
 *                                                                                 └──► keep      (unfinished)
 *
 * Invariant: from the moment that a key is cleared until all its events are applied again, only this replay handles it.
 * So the hold outlasts an unfinished replay: if the replay stopped after event 2 of 5, live event 6 would be applied
 * without 3 to 5, and the resumed replay would then overwrite it.
 *
 * For example, rebuild A of all keys is interrupted, and keeps its hold. Rebuild B of one key queues, finds no
 * heartbeat of A, and begins, which spoils A. When A runs again it starts over, because its remaining events of that
 * key are applied by now.
 */
export class LiveHold {
  /** False if an earlier attempt at this replay had left the hold. */
  isNew = false;
  readonly #options: LiveHoldOptions;
  readonly #heartbeat: InstanceReporter;
  readonly #by: string;
  readonly #ended = new AbortController();
  readonly #stopping = new AbortController();
  /** By key. */
  readonly #entries = new Map<string | undefined, HeldKey>();
  #handlers: LiveHandlers | undefined;
  #isSpoiled = false;
  /** Whether this hold has replaced the entries of an earlier attempt, whose keys may be half rebuilt. */
  #hasInherited = false;
  #spoiling: Promise<void> | undefined;
  /** The processes that held some of the same keys before, as `by` names them. */
  #earlier: readonly string[] = [];

  constructor(options: LiveHoldOptions) {
    const { live, request, keys, automatic, log } = options;
    const { name, from, to, filter, handlerName, allowIncomplete, acceptOrder, fromTable } = request;
    const id = randomUUID().slice(0, 8);
    const by = `${REPLAY_PROCESS}${id} on ${hostname()}`;
    this.#options = options;
    this.#by = by;
    const handler = handlerName === '' ? undefined : handlerName;
    const range = { from, to, type: filter.type, handler, allowIncomplete, acceptOrder, fromTable };
    const several = request.keys && { several: true as const, group: id };
    const strict = (request.mode === 'rebuild' && request.former !== 'lenient') || undefined;
    const remote = request.isClearedRemotely === true || undefined;
    const note = noteText({
      ...range,
      ...several,
      mode: storedMode(request),
      strict,
      remote,
      automatic,
    });
    const at = new Date().toISOString();
    for (const key of keys) this.#entries.set(key, { key: entryKey(name, key), by, at, note });
    this.#heartbeat = heartbeatOf(live, { replay: name, by }, log);
  }

  /**
   * Resolves when no process starts a live handler of the replayed keys any more. Throws `REPLAY_BUSY`.
   *
   * @param previous the hold of the finished group before this one. One write replaces it and joins the queue, so a crash always
   * leaves a hold to find.
   */
  async place(previous: LiveHold | null = null): Promise<void> {
    const { live, timeout, signal, log } = this.#options;
    this.#heartbeat.start();
    await this.#heartbeat.idle();
    await editHolds(live, (stored) => {
      const held = previous === null ? stored : stored.filter(({ by }) => by !== previous.#by);
      const known = new Map(held.map((entry) => [entry.key, entry]));
      const added: HeldKey[] = [];
      this.isNew = true;
      for (const [key, entry] of this.#entries) {
        const found = known.get(entry.key);
        this.isNew &&= found === undefined || found.by === this.#by;
        if (found === undefined) added.push(entry);
        // Keep the time and the group of the existing entry, because the owner's receipt is derived from them.
        else this.#entries.set(key, withNote({ ...entry, at: found.at }, { group: noteOf(found)?.group }));
      }
      if (held.length < stored.length) return this.#join([...held, ...added]);
      return added.length === 0 ? null : [...held, ...added];
    });
    await previous?.release();
    this.#handlers = new LiveHandlers(live, this.#entries, timeout, log);
    await this.#handlers.confirmed(signal);
  }

  /** Wraps the handler so that it waits for a key's live handler, if that was running when the hold was placed. */
  guard(handle: AnyHandler): AnyHandler {
    const guarded: AnyHandler = (input, ctx) => {
      const busy = eventsIn(input).find((event) => this.isRunning(event.key));
      if (busy === undefined) return handle(input, ctx);
      const { key } = busy;
      const shared = callRecordOf(ctx)?.shared;
      if (shared !== undefined) {
        // The live handler may hang, and the other keys need not wait for it.
        shared.isolate(busy);
        shared.putBack(eventsIn(input));
        return undefined;
      }
      this.#options.log.info({ key }, 'Waiting for the live handler of this key to end.');
      return this.keyEnded(key, ctx.signal).then((hasEnded) => (hasEnded ? guarded(input, ctx) : NOT_CALLED));
    };
    return guarded;
  }

  /** Resolves with true when the key has no live handler, and with false after `stop` or an abort. */
  async keyEnded(key: string, aborted: AbortSignal = this.#options.signal): Promise<boolean> {
    const signal = AbortSignal.any([aborted, this.#stopping.signal]);
    await this.#handlers?.keyEnded(key, signal);
    return !signal.aborted;
  }

  /**
   * Waits until the owner has saved every event that it has handled of the held keys, except keys whose handler is
   * still running. Resolves with true then, and with false after `stop` or an abort. Throws `REPLAY_TAKEN`.
   *
   * There is no time limit, because without that progress the rebuild cannot tell which events are still pending.
   */
  async liveProgressSaved(aborted: AbortSignal = this.#options.signal): Promise<boolean> {
    const { log } = this.#options;
    const signal = AbortSignal.any([aborted, this.#stopping.signal]);
    for (let polls = 0; !signal.aborted; polls += 1) {
      const owner = await this.#handlers?.unsaved();
      if (owner === undefined) {
        // An operator who releases the keys also ends the wait.
        if (polls > 0) await this.confirm();
        return true;
      }
      if (polls > 0 && polls % (CHECK / POLL_INTERVAL) === 0) await this.confirm();
      if (polls % WARN.every === WARN.after)
        log.warn(
          {
            host: owner.host,
            pid: owner.pid,
            ...warning(
              'REPLAY_BUSY',
              advise`${strandline('status')} shows why. Stopping that process also ends the wait.`,
            ),
          },
          "The rebuild is waiting for the pipeline's owner to save its offset and dead letters.",
        );
      await pause(POLL_INTERVAL, signal);
    }
    return false;
  }

  /** Throws `REPLAY_TAKEN` if another process has taken or released the hold. */
  async confirm(): Promise<void> {
    const { live } = this.#options;
    if (!this.#isOursIn(await live.offsets.controls.load(live.name))) throw this.#lost();
  }

  /** Resolves when nothing else handles the replayed keys, so that `onReplayStart` may empty their projection. */
  async quiet(): Promise<void> {
    const { signal } = this.#options;
    await this.earlierReplaysEnded();
    signal.throwIfAborted();
    await this.#handlers?.ended(signal);
  }

  /** Ends all waiting. */
  readonly stop = (): void => {
    this.#stopping.abort();
  };

  /** Takes the hold from any earlier attempt, which then stops. Throws `REPLAY_TAKEN`. */
  async own(): Promise<void> {
    await editHolds(this.#options.live, (held) => this.#join(held));
  }

  #join(held: readonly HeldKey[]): readonly HeldKey[] | null {
    const joined = joinQueue(held, this.#holder);
    if (joined === 'lost') throw this.#lost();
    this.#hasInherited ||= inheritsKeys(held, this.#holder);
    this.#earlier = joined?.earlier ?? this.#earlier;
    return joined?.held ?? null;
  }

  /**
   * Call it when the replay's turn has come and its end is fixed, before it clears anything.
   *
   * @param known the result of the previous call
   * @returns undefined if the replay may begin. Otherwise the process that has spoiled it, and the replay must be
   * opened again from its start.
   */
  async begin(known?: string): Promise<string | undefined> {
    let spoiler: string | undefined;
    await editHolds(this.#options.live, (held) => {
      const turn = beginTurn(held, this.#holder, known);
      spoiler = typeof turn === 'string' ? turn : undefined;
      return typeof turn === 'string' ? null : turn;
    });
    return spoiler;
  }

  /** Makes the next attempt start over. */
  spoil(): Promise<void> {
    this.#isSpoiled = true;
    return (this.#spoiling ??= editHolds(this.#options.live, (held) =>
      held.map((entry) => (entry.by === this.#by ? withNote(entry, { spoiledBy: this.#by }) : entry)),
    ).catch((error: unknown) => {
      this.#spoiling = undefined;
      throw error;
    }));
  }

  /** Whether an owner has made a checkpoint since the keys were held, so that the history has their handled events. */
  get hasCheckpoint(): boolean {
    return this.#handlers?.hasCheckpoint === true;
  }

  /** Whether the key's live handler was running when the hold was confirmed, and is not known to have ended. */
  isRunning(key: string): boolean {
    return this.#handlers?.isRunning(key) === true;
  }

  /** Resolves when no replay of the same keys that came first is still running, or after `stop`. */
  async earlierReplaysEnded(): Promise<void> {
    const signal = AbortSignal.any([this.#options.signal, this.#stopping.signal]);
    const { live, log } = this.#options;
    for (let polls = 0; this.#earlier.length > 0 && !signal.aborted; polls += 1) {
      const found = (await heartbeats(live)).find(({ by }) => this.#earlier.includes(by));
      if (found === undefined) return;
      if (polls === 0)
        log.info({ host: found.host, pid: found.pid }, 'Waiting for another replay of the same keys.');
      await pause(POLL_INTERVAL, signal);
    }
  }

  /**
   * Resolves with an error when another process has taken or released the hold, and with null after `release` or
   * `keep`.
   */
  async lost(): Promise<Error | null> {
    const { live } = this.#options;
    const { signal } = this.#ended;
    for (let revision = -1; ;) {
      await pause(CHECK, signal);
      if (signal.aborted) return null;
      // An unreachable store is no loss of the hold, because the owner goes on obeying it.
      const controls = await live.offsets.controls.newer(live.name, revision).catch(() => null);
      if (controls !== null && !this.#isOursIn(controls)) return this.#lost();
      revision = controls?.revision ?? revision;
    }
  }

  /** Whether the key has an entry that `releaseKeys` has not removed. */
  has(key: string): boolean {
    return this.#entries.has(key);
  }

  /** Lets the live events of some of the keys run again. */
  async releaseKeys(keys: readonly string[]): Promise<void> {
    const { live, request } = this.#options;
    const names = new Set(keys.map((key) => entryKey(request.name, key)));
    for (const key of keys) this.#entries.delete(key);
    await editHolds(live, (held) => {
      const rest = held.filter(({ key, by }) => by !== this.#by || !names.has(key));
      return rest.length < held.length ? rest : null;
    });
  }

  /** Lets live events run again. */
  async release(): Promise<void> {
    await this.#end(() => []);
  }

  /**
   * Leaves the hold in place, and warns if live events wait for it. Never rejects.
   *
   * @param automatic whether the pipeline's owner finishes the replay
   * @param isSaved whether the replay's offset has every event that it has delivered
   */
  async keep(automatic: boolean, isSaved = false): Promise<void> {
    const isKept = await this.#end((entry) => {
      const isClean = isSaved && !this.#isSpoiled && noteOf(entry)?.spoiledBy === this.#by;
      const change = { automatic, ...(isClean && { spoiledBy: undefined }) };
      return [{ ...withNote(entry, change), by: ENDED_REPLAY }];
    }).catch(this.#notUpdated);
    if (isKept && this.#options.request.isLive)
      this.#options.log.warn(
        warning(
          'REPLAY_UNFINISHED',
          advise`Run it again, or abandon it with ${releaseOf(this.#options.request.name)}.`,
        ),
        'The replay is unfinished, and live events of its keys keep waiting.',
      );
  }

  /** Ends an attempt that has replayed nothing. Its hold is removed, unless it came from an earlier attempt. Never rejects. */
  async withdraw(automatic: boolean): Promise<void> {
    if (this.isNew && !this.#hasInherited) await this.#end(() => []).catch(this.#notUpdated);
    else await this.keep(automatic);
  }

  #isOursIn({ held }: Controls): boolean {
    const own = new Set(held.filter(({ by }) => by === this.#by).map(({ key }) => key));
    return [...this.#entries.values()].every(({ key }) => own.has(key));
  }

  get #holder(): Holder {
    return { by: this.#by, request: this.#options.request, entries: this.#entries };
  }

  async #end(replace: (entry: HeldKey) => readonly HeldKey[]): Promise<boolean> {
    this.#ended.abort();
    const isOurs = ({ by }: HeldKey): boolean => by === this.#by;
    let wasOurs = false;
    try {
      await editHolds(this.#options.live, (held) => {
        wasOurs = held.some(isOurs);
        return wasOurs ? held.flatMap((entry) => (isOurs(entry) ? replace(entry) : [entry])) : null;
      });
      return wasOurs;
    } finally {
      await this.#heartbeat.end('left');
    }
  }

  readonly #notUpdated = (error: unknown): boolean => {
    this.#options.log.warn(
      {
        err: errorFields(error),
        ...warning(
          'REPLAY_UNFINISHED',
          advise`Correct the store's error, and run the replay again: it releases its keys when it completes. ${strandline('keys', 'list')} shows whether it still holds any.`,
        ),
      },
      'The replay has stopped, and cannot write to the store that lists its held keys. No event is lost, but live events of those keys may not be delivered until the keys are released.',
    );
    return true;
  };

  #lost(): Error {
    const { name, keys } = this.#options.request;
    const again = keys === undefined ? 'it can only start over, with restart (--restart)' : 'run it again';
    return new PipelineError(
      'REPLAY_TAKEN',
      `The replay ${name} no longer holds its keys: another process has resumed it, or an operator has released them.`,
      advise`${strandline('keys', 'list')} shows who holds them now. If they were released, ${again}.`,
    );
  }
}
