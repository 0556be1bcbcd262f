import { unlessAborted } from '@strandline/core/timing';
import { loadAnyOffset, PipelineError, type AnyHandler } from '@strandline/delivery';
import { unpin } from '../history/pin.js';
import { Handover } from './handover.js';
import { keysLeftHeld, type LivePipeline } from './hold-store.js';
import type { OpenedWork, OpenWork } from './open-work.js';
import { announceHolds, keysHeldIn } from './operator-holds.js';
import { isRebuild, obeysHolds } from './options.js';
import { savedRange } from './range.js';
import { shareOf, type ReplayWork } from './replay.js';
import { callStartHook } from './start-hook.js';
import { Tally } from './tally.js';
import { resolveTarget } from './targets.js';
import type { OpenedUnits, Unit, Units, UnitsRequest } from './unit-loop.js';

interface RangeRequest extends UnitsRequest {
  readonly live: LivePipeline;
  readonly openWork: OpenWork;
}

/** Opens a replay of all keys or of one. It is a single unit, which resumes at its saved offset. */
export async function openSingleUnit(replay: RangeRequest): Promise<OpenedUnits> {
  const { config, request, signal, log, tally, isDeployment } = replay;
  if (obeysHolds(request) && (request.isStrict || !request.dryRun))
    announceHolds(replay, await keysHeldIn(config));
  const clears = request.clears && (await hasEvents(replay));
  const hold = replay.holdOf?.([await keyToHold(replay)], signal) ?? null;
  let opened: OpenedWork | undefined;
  let [isClearing, isAbandoned] = [false, false];
  try {
    // First, so that the replay's end is not before a live event that was handled.
    await hold?.place();
    const handle = hold?.guard(request.handle as AnyHandler) ?? request.handle;
    opened = await replay.openWork({ ...replay, request: { ...request, handle } });
    isAbandoned = request.isLive && hold?.isNew === true && !opened.isNew;
    if (isAbandoned) await checkStillHeld(replay);
    await hold?.own();
    for (let spoiler: string | undefined; clears && !request.dryRun;) {
      await hold?.quiet();
      spoiler = await hold?.begin(spoiler);
      // A handler that is given as a function has no hold, which alone shows that the last attempt ended cleanly.
      const mayRepeat = opened.repeats || (hold === null && !opened.isNew);
      if (!isRebuild(request) || (spoiler === undefined && !(request.isStrict && mayRepeat))) break;
      if (!opened.isNew) log.warn({}, 'Resuming could repeat events, so the replay starts over.');
      await opened.reader.close();
      opened = await replay.openWork({ ...replay, request: { ...request, handle, restart: true } });
    }
    const { reader, range, omissions, tableOrder } = opened;
    const { key } = request.filter;
    const keys = key === undefined ? undefined : [key];
    const handover = await Handover.open({ ...replay, reader, until: range.until, keys, hold });
    if (clears && opened.isNew && !request.dryRun) {
      isClearing = true;
      const call = { from: range.after, to: range.until, complete: omissions.length === 0, signal, log };
      await callStartHook(config, request, call, (hook) => unlessAborted(hook, signal));
    }
    log.info({ from: opened.start, to: range.until, dryRun: request.dryRun }, 'replaying');
    const work = opened.work(tally, handover);
    const units = new SingleUnit({ hold, work, handover }, opened);
    return { units, range, omissions, tableOrder, progress: () => shareOf(reader, range, work.position) };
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

type Parts = Pick<Unit, 'hold'> & { readonly work: ReplayWork; readonly handover: Handover | null };

class SingleUnit implements Units {
  isDone = false;
  readonly start: string;
  readonly #parts: Parts;
  readonly #reader: OpenedWork['reader'];
  #isTaken = false;

  constructor(parts: Parts, { start, reader }: OpenedWork) {
    this.#parts = parts;
    this.start = start;
    this.#reader = reader;
  }

  next(): Promise<Unit | null> {
    const { work, handover } = this.#parts;
    const unit: Unit = {
      ...this.#parts,
      prepare: () => Promise.resolve(),
      run: async () => {
        await work.run();
        if (work.isDone) await handover?.save();
        this.isDone = work.isDone;
      },
      stop: () => {
        work.stop();
      },
    };
    const isFirst = !this.#isTaken;
    this.#isTaken = true;
    return Promise.resolve(isFirst ? unit : null);
  }

  get leftKeys(): readonly string[] {
    return [...(this.#parts.handover?.leftKeys ?? [])];
  }

  async close(): Promise<void> {
    await this.#parts.handover?.save().catch(() => undefined);
    await this.#reader.close().catch(() => undefined);
  }

  forget(): Promise<void> {
    return this.#parts.work.forget();
  }
}

/** Undefined for all keys. */
async function keyToHold({ config, request, live, log }: RangeRequest): Promise<string | undefined> {
  const { from, to, filter } = request;
  // A mistyped bookmark is refused before live events wait.
  for (const target of [from, to]) if (typeof target !== 'string') await resolveTarget(target, config);
  if (request.isLive && (to !== 'now' || filter.type !== undefined))
    log.warn(
      {},
      'This replay leaves out events that the live handler may have handled, so older state can win.',
    );
  const key = (await live.mayStoreKeys()) ? filter.key : undefined;
  if (request.isStrict)
    await keysLeftHeld(live, request, (held) => held === (filter.key ?? held) || held === key);
  return key;
}

/**
 * False for a key without any event. It is mistyped, and the hook's statement may still match the real one, as with a UUID in
 * capitals. A strict replay throws `REPLAY_INCOMPLETE`.
 */
async function hasEvents(replay: RangeRequest): Promise<boolean> {
  const { config, request, log } = replay;
  const { key } = request.filter;
  if (key === undefined || request.isPartial || request.allowIncomplete) return true;
  const dry = { ...request, dryRun: true, allowIncomplete: true };
  const opened = await replay.openWork({ ...replay, config: { ...config, filter: undefined }, request: dry });
  const tally = new Tally();
  await opened.work(tally).run();
  // An incomplete range has a refusal of its own.
  if (tally.events > 0 || (request.isStrict && opened.omissions.length > 0)) return true;
  const problem = `The key has no event${key === key.trim() ? '' : ' with these spaces around it'}, so onReplayStart did not run.`;
  if (request.isStrict)
    throw new PipelineError('REPLAY_INCOMPLETE', problem, 'Write the key exactly as its events have it.', {
      key,
    });
  log.warn({ key }, problem);
  return false;
}

/** For a replay that resumes without the hold of its first attempt. Throws `REPLAY_UNFINISHED`. */
async function checkStillHeld({ live, request: { name }, log }: RangeRequest): Promise<void> {
  const saved = await loadAnyOffset(live.offsets, name);
  if (saved === null || savedRange(saved, name).run === undefined) {
    log.warn({}, 'An older release began this replay without holding its keys, so older state can win.');
    return;
  }
  throw new PipelineError(
    'REPLAY_UNFINISHED',
    `The replay ${name} was interrupted and its keys were released. Its remaining events would overwrite newer state.`,
    'Start it from the beginning with restart (--restart).',
  );
}
