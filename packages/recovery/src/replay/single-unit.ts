import { unlessAborted } from '@strandline/core/timing';
import { PipelineError, type AnyHandler } from '@strandline/delivery';
import { ErasedKeys } from '../history/erased-keys.js';
import { listsOf } from '../history/notes.js';
import { unpin } from '../history/pin.js';
import { Handover } from './handover/handover.js';
import { rebuildsLive, unmarkRebuilt } from './holds/half-rebuilt.js';
import type { LiveHold } from './holds/live-hold.js';
import { forgetOffset } from './reading/open-replay.js';
import type { OpenedWork } from './work/open-work.js';
import { announceHolds, keysHeldIn } from './holds/operator-holds.js';
import { obeysHolds } from './request/options.js';
import { clearsKeys } from './request/plan-terms.js';
import { RefusedEvents } from './handover/refused-events.js';
import type { ReplayWork } from './report/replay.js';
import { requireSameStore } from './work/same-store.js';
import { callStartHook } from './work/start-hook.js';
import { Tally } from './report/tally.js';
import { keysLeftHeld } from './reading/unfinished.js';
import type { OpenedUnits, Unit, Units, UnitsRequest } from './unit-loop.js';

/**
 * Opens a replay of all keys or of one. It is a single unit, which resumes at its saved offset. The order of the steps
 * matters:
 *
 * - The hold is placed before the end of the range is fixed. Otherwise the range could end at event 5 while the live
 *   handler goes on to 6, and a rebuild would clear the effect of 6 without restoring it.
 * - A replay that clears keys waits for running live handlers and earlier replays. If one of those replays has spoiled
 *   a rebuild's range, the range is opened again from its start.
 * - `onReplayStart` runs last, after every check that can refuse the replay, and only if no progress was saved.
 */
export async function openSingleUnit(replay: UnitsRequest): Promise<OpenedUnits> {
  const { config, request, signal, log, tally, isDeployment } = replay;
  const isRebuild = request.mode === 'rebuild';
  if (obeysHolds(request) && (isRebuild || !request.dryRun)) announceHolds(replay, await keysHeldIn(config));
  const clears = clearsKeys(request);
  const keys = request.filter.key === undefined ? undefined : [request.filter.key];
  if (isRebuild) await requireEvents(replay);
  const hold = await holdFor(replay);
  let opened: OpenedWork | undefined;
  let [isClearing, isAbandoned] = [false, false];
  try {
    // First, so that the replay's end is not before a live event that was handled.
    await hold?.place();
    const handle = hold?.guard(request.handle as AnyHandler) ?? request.handle;
    const sieve = replay.inbox?.sieve(tally, keys);
    opened = await replay.openWork({
      ...replay,
      request: { ...request, handle, seesUnfinished: true },
      sieve,
    });
    isAbandoned = hold?.isNew === true && !opened.isNew;
    // A replay that was killed at its very end has released its keys itself, and has nothing left to deliver.
    const isOver = !isRebuild && opened.start === opened.range.until;
    const isReleased = isAbandoned && !isOver;
    // Live events or rebuilds have changed its keys since. A rebuild clears them again, which the command `replay` must not.
    if (isReleased && (!isRebuild || request.former !== undefined)) throw releasedError(request.name);
    let mustStartOver = isReleased;
    await hold?.own();
    for (let spoiler: string | undefined; clears && !request.dryRun;) {
      await hold?.quiet();
      spoiler = await hold?.begin(spoiler);
      // Only a hold shows that the last attempt ended cleanly, and a handler that is given as a function has no hold.
      // Its resumed replay may therefore repeat events.
      const mayRepeat = request.former !== 'lenient' && (opened.repeats || (hold === null && !opened.isNew));
      if (!isRebuild || (spoiler === undefined && !mayRepeat && !mustStartOver)) break;
      [mustStartOver, isAbandoned] = [false, false];
      if (!opened.isNew) log.warn({}, 'Resuming could repeat events, so the replay starts over.');
      await opened.reader.close();
      opened = await replay.openWork({ ...replay, request: { ...request, handle, restart: true } });
    }
    const { reader, range, omissions, tableOrder } = opened;
    await checkInbox(replay, opened, hold);
    const refused = request.dryRun ? RefusedEvents.of(replay) : null;
    const handover = await Handover.open({ ...replay, reader, until: range.until, keys, hold, refused });
    if (clears && opened.isNew && !request.dryRun) {
      if (handover !== null) await checkRoutes(replay, keys, hold);
      isClearing = true;
      const call = { from: range.after, to: range.until, complete: omissions.length === 0, signal, log };
      await callStartHook(config, request, call, (hook) => unlessAborted(hook, signal));
    }
    log.info({ from: opened.start, to: range.until, dryRun: request.dryRun }, 'replaying');
    const work = opened.work(tally, handover);
    const units = new SingleUnit(replay, opened, hold, work, handover, refused);
    return { units, range, omissions, tableOrder };
  } catch (error) {
    await opened?.reader.close();
    // A hook that was interrupted may have cleared the keys.
    if (isClearing && signal.aborted) await hold?.keep(isDeployment());
    else await hold?.withdraw(isDeployment());
    // Opening an abandoned replay has pinned the history again, which would stop pruning for a day.
    if (isAbandoned) await unpin(config, request.name).catch(() => undefined);
    throw error;
  }
}

/** A replay that has one unit. The same object serves as that unit and as the list of units. */
class SingleUnit implements Units, Unit {
  isDone = false;
  readonly start: string;
  readonly #replay: UnitsRequest;
  readonly #reader: OpenedWork['reader'];
  readonly #server: string | undefined;
  #isTaken = false;

  constructor(
    replay: UnitsRequest,
    { start, reader, range }: OpenedWork,
    readonly hold: LiveHold | null,
    readonly work: ReplayWork,
    readonly handover: Handover | null,
    readonly refused: RefusedEvents | null,
  ) {
    this.start = start;
    this.#replay = replay;
    this.#reader = reader;
    this.#server = range.server;
  }

  next(): Promise<Unit | null> {
    const unit = this.#isTaken ? null : this;
    this.#isTaken = true;
    return Promise.resolve(unit);
  }

  async run(): Promise<void> {
    await this.work.run();
    if (!this.work.isDone) return;
    const { config, request } = this.#replay;
    this.refused?.refuse();
    if (request.mode === 'rebuild' && !request.dryRun && this.#server !== undefined)
      await requireSameStore(this.#replay, this.#server);
    await this.handover?.save();
    await this.#replay.handledKeys?.save();
    // An operator may have released the keys since the last check, so that live events came between the replayed ones.
    await this.hold?.confirm();
    const { witnesses, inbox } = this.#replay;
    await witnesses?.endStop(async (from) => inbox?.lacksAny(this.#replay, from) ?? true);
    await unmarkRebuilt(config, request, (key) => key === (request.filter.key ?? key));
    if (rebuildsLive(request)) {
      const { key } = request.filter;
      await (
        await ErasedKeys.open(listsOf(config), config.name)
      ).setRebuilt(key === undefined ? 'all' : [key]);
    }
    this.isDone = true;
  }

  stop(): void {
    this.work.stop();
  }

  get leftKeys(): readonly string[] {
    return [...(this.handover?.leftKeys ?? [])];
  }

  async close(): Promise<void> {
    await this.handover?.save().catch(() => undefined);
    await this.#replay.handledKeys?.save().catch(() => undefined);
    await this.#reader.close().catch(() => undefined);
  }

  async forget(): Promise<void> {
    await this.work.forget?.();
  }
}

/** Null for a dry run, and if the replay holds no keys. */
async function holdFor({ config, request, holdOf, signal }: UnitsRequest): Promise<LiveHold | null> {
  const { key } = request.filter;
  await keysLeftHeld(config, request, (held) => held === (key ?? held));
  return holdOf?.([key], signal) ?? null;
}

/**
 * Throws `REPLAY_INCOMPLETE` if the rebuild is for one key, and that key has no event.
 *
 * Such a key is probably mistyped, and the hook must not run for it. Given a UUID in capitals, for example, the hook's
 * SQL would still clear the real key, and the replay would find no event to restore it.
 */
async function requireEvents(replay: UnitsRequest): Promise<void> {
  const { config, request } = replay;
  const { key } = request.filter;
  if (key === undefined || request.allowIncomplete) return;
  const dry = { ...request, dryRun: true, allowIncomplete: true };
  const opened = await replay.openWork({ ...replay, config: { ...config, filter: undefined }, request: dry });
  const tally = new Tally();
  await opened.work(tally).run();
  // An incomplete range has a refusal of its own.
  if (tally.events > 0 || opened.omissions.length > 0) return;
  const problem = `The key has no event${key === key.trim() ? '' : ' with these spaces around it'}, so nothing was cleared.`;
  throw new PipelineError('REPLAY_INCOMPLETE', problem, 'Write the key exactly as its events have it.', {
    key,
  });
}

/**
 * Checks the range's events against the handler's route, in a dry run before the hook. The keys must be held by then,
 * because only then is it certain which events the live pipeline has handled. Throws `REPLAY_INCOMPLETE`.
 */
async function checkRoutes(
  replay: UnitsRequest,
  keys: readonly string[] | undefined,
  hold: LiveHold | null,
): Promise<void> {
  const refused = RefusedEvents.of(replay);
  if (refused === null) return;
  const { config, request, signal, log } = replay;
  log.info({}, "checking the events against the handler's route");
  const claimed = await config.offsets.load(request.name);
  const dry = { ...replay, request: { ...request, dryRun: true } };
  try {
    const opened = await replay.openWork(dry);
    await using reader = opened.reader;
    const handover = await Handover.open({
      ...dry,
      reader,
      until: opened.range.until,
      keys,
      hold: null,
      refused,
    });
    await opened.work(new Tally(), handover).run();
    signal.throwIfAborted();
    refused.refuse();
  } catch (error) {
    // Remove the claimed offset. It would pass for an unfinished replay, which stops pruning and takes the name.
    if (claimed !== null && hold?.isNew !== false) await forgetOffset(replay, claimed.epoch);
    throw error;
  }
  // The check can take minutes, in which an operator may have released the keys.
  await hold?.confirm();
}

/** Throws `REPLAY_REFUSED`. */
async function checkInbox(replay: UnitsRequest, opened: OpenedWork, hold: LiveHold | null): Promise<void> {
  try {
    await replay.inbox?.checkRange(replay, opened.range.after, hold);
  } catch (error) {
    // As in `checkRoutes`. The work knows the offset of each partition.
    if (opened.isNew && hold?.isNew !== false) await opened.work(new Tally()).forget?.();
    throw error;
  }
}

function releasedError(name: string): PipelineError {
  return new PipelineError(
    'REPLAY_UNFINISHED',
    `The replay ${name} was interrupted and its keys were released. Its remaining events would overwrite newer state.`,
    'Start it from the beginning with restart (--restart).',
  );
}
