import { pasteable, type DeadLetterCounts, type HeldKey, type Order } from '@strandline/core';
import {
  besideActions,
  causeOf,
  commandsFor,
  detailsOf,
  KeyExplainer,
  problemsOf,
  shortKey,
  sortInstances,
  splitHolds,
  type Instance,
  type Instances,
  type Problem,
  type HalfRebuilt,
  type ReplayHoldView,
  type StuckKey,
} from '@strandline/pipeline';
import { failuresOf } from './failures.js';
import { hasReleasedKeys, lagOf, type Lag } from './lag.js';
import { COUNTED_KEYS, type PipelineSnapshot } from './collect.js';
import { valueOf, type QueryResult, type FailedQuery } from './query.js';
import { storeFactsOf } from './store-facts.js';
import { withStartCause } from './one-cause.js';

/** The most keys in one list. */
const LISTED_KEYS = 10;

/** The status of one pipeline. `--json` prints this object. Unknown values are null. */
export interface StatusReport extends Instances {
  readonly pipeline: string;
  /** ISO 8601 UTC, by the clock of the machine that runs the command. */
  readonly at: string;
  /** Null before the first start, and while the store is unreachable. */
  readonly offset: {
    readonly watermark: string;
    /** Settled runs above the watermark. */
    readonly completedRuns: number;
    readonly epoch: number;
    readonly savedAt: string;
    /** Seconds. */
    readonly age: number;
  } | null;
  /** Present in a database that has moved or is a copy, until the move is confirmed or the copy is reset. `offset` is then the other one's. */
  readonly isElsewhere?: true;
  readonly lag: Lag;
  readonly log: {
    readonly head: string;
    readonly earliest: string | null;
    readonly retainedBytes: number | null;
  } | null;
  readonly letters: DeadLetterCounts | null;
  /** Those of `letters.keys` that wait for an operator or a scheduled retry, and are not being delivered. */
  readonly parkedKeys: number | null;
  readonly bookmarks: number | null;
  /** The operator's pause. Null if the pipeline is not paused, or the store is unreachable. */
  readonly pausedBy: Order | null;
  /** How many keys operators hold, and the first ten. */
  readonly heldKeys: { readonly count: number; readonly first: readonly HeldKey[] } | null;
  /** The replays that keep live events waiting. */
  readonly replayHolds: readonly ReplayHoldView[] | null;
  /** The keys that a rebuild may have cleared and has not finished, although it no longer holds them. */
  readonly halfRebuilt: readonly HalfRebuilt[] | null;
  readonly unasked: readonly FailedQuery[];
  /** A sample of the keys that are stuck for a reason of their own. */
  readonly stuckKeys: readonly StuckKey[];
  /**
   * The stuck keys by cause, the most frequent first: the answers for one key, the number of keys, and a few of the others. It counts
   * up to 5,000 stored keys, as many held ones, and the ten failing keys that the owner reports.
   */
  readonly stuckCauses: readonly (StuckKey & {
    readonly count: number;
    readonly others: readonly string[];
  })[];
  /** All problems with their codes, the worst first. */
  readonly problemDetails: readonly Problem[];
  /** The critical problems and warnings, as sentences. Any of them makes the exit code 1. */
  readonly problems: readonly string[];
}

export function reportOf(snapshot: PipelineSnapshot): StatusReport {
  const { pipeline, at, standing } = snapshot;
  const isElsewhere = standing?.isElsewhere === true && standing.doubt !== null;
  const offset = valueOf(snapshot.offset);
  const own = isElsewhere ? null : offset;
  const log = valueOf(snapshot.log);
  const controls = valueOf(snapshot.controls);
  const holds = controls && splitHolds(controls.held);
  const instances = withOwnFlags(
    sortInstances(valueOf(snapshot.instances) ?? [], own?.epoch ?? null),
    pipeline,
  );
  const details = detailsOf(instances);
  const rest = {
    ...instances,
    pipeline,
    at: new Date(at).toISOString(),
    offset: offset && {
      watermark: offset.watermark,
      completedRuns: offset.completed.length,
      epoch: offset.epoch,
      savedAt: offset.savedAt,
      age: Math.max(0, Math.round((at - Date.parse(offset.savedAt)) / 100) / 10),
    },
    ...(isElsewhere && { isElsewhere }),
    lag: lagOf(own, log, details, hasReleasedKeys(snapshot), Boolean(snapshot.refusal)),
    log: log && { head: log.head, earliest: log.earliest, retainedBytes: log.retainedBytes },
    letters: snapshot.letters && valueOf(snapshot.letters),
    parkedKeys: snapshot.parkedKeys ?? null,
    bookmarks: valueOf(snapshot.bookmarks)?.length ?? null,
    pausedBy: controls?.paused ?? null,
    heldKeys: holds && {
      count: holds.operators.length,
      first: holds.operators.slice(0, LISTED_KEYS).map((one) => ({ ...one, key: shortKey(one.key) })),
    },
    replayHolds:
      holds?.replays.map((one) => ({
        ...one,
        key: one.key && shortKey(one.key),
        entry: shortKey(one.entry),
      })) ?? null,
    halfRebuilt: holds?.halfRebuilt ?? null,
    unasked: failedQueries(snapshot)
      .map((one) => withStartCause(one, snapshot.refusal))
      .map((one) => pasteable(one, pipeline)),
  };
  const waiting = [...instances.standbys, ...instances.others].map((one) => one.details);
  const opening = (details === null ? waiting : [details]).find(
    (one) => typeof one?.notOpened === 'string' && one.error === null,
  );
  // An owner that drains still counts as running, and its report has reached the store.
  const process = {
    state: 'running',
    owned: details?.source !== null,
    notOpened: opening?.notOpened ?? null,
    fault: opening?.fault,
    offsetsReached: true,
  } as const;
  const found = problemsOf({
    ...process,
    name: pipeline,
    details,
    standbyRefused: instances.standbys.find((one) => one.details?.loginRefused)?.details?.loginRefused,
    stores: {
      ...storeFactsOf(
        { ...rest, hasReports: 'value' in snapshot.instances },
        log?.isOwned === true,
        failuresOf(instances.others, snapshot),
      ),
      doubt: standing?.doubt,
      refusal: snapshot.refusal,
    },
  });
  const isStopped = found.some(({ code }) => code === 'NO_OWNER');
  const sources = { details, isStopped, controls, stored: snapshot.stored ?? null, now: at };
  const waits = new KeyExplainer(sources, commandsFor(pipeline)).stuck(COUNTED_KEYS);
  const stuck = besideActions(waits, found);
  const problemDetails = besideActions(found, waits);
  const problems = problemDetails
    .filter(({ severity }) => severity !== 'info')
    .map(({ message, action }) => `${message.replace(/\.$/, '')}. ${action}`);
  return { ...rest, ...summaryOf(stuck), problemDetails, problems };
}

function summaryOf(stuck: readonly StuckKey[]): Pick<StatusReport, 'stuckKeys' | 'stuckCauses'> {
  const short = (one: StuckKey): StuckKey => ({ ...one, key: shortKey(one.key) });
  const states = Map.groupBy(stuck, ({ state }) => state).values();
  const sample = new Set(states.flatMap((keys) => keys.slice(0, LISTED_KEYS)));
  const causes = [...Map.groupBy(stuck, causeOf).values()].flatMap(([first, ...more]) => {
    const others = more.slice(0, LISTED_KEYS - 1).map(({ key }) => shortKey(key));
    return first === undefined ? [] : { ...short(first), count: more.length + 1, others };
  });
  return {
    stuckKeys: stuck.filter((one) => sample.has(one)).map(short),
    stuckCauses: causes.sort((a, b) => b.count - a.count),
  };
}

/** A process may run on another machine, with other paths in `--config` and `--dotenv`. */
function withOwnFlags({ owner, owners, standbys, others }: Instances, pipeline: string): Instances {
  const own = (instance: Instance): Instance => {
    if (instance.details === null) return instance;
    const { fault, prune } = instance.details;
    const details = {
      ...instance.details,
      ...(fault && { fault: pasteable(fault, pipeline) }),
      prune: prune && {
        ...prune,
        heldBack: prune.heldBack.map((one) => pasteable(one, pipeline)),
        error: prune.error && pasteable(prune.error, pipeline),
      },
    };
    return { ...instance, details };
  };
  return {
    owner: owner && own(owner),
    owners: owners.map(own),
    standbys: standbys.map(own),
    others: others.map(own),
  };
}

function failedQueries({
  offset,
  instances,
  bookmarks,
  controls,
  log,
  letters,
}: PipelineSnapshot): FailedQuery[] {
  // The reports and the controls are in the SQL store, but a read of the controls may ask the offset store too.
  const state = [instances, controls];
  const ofOffsets = state.filter(
    (one) => letters === null || ('error' in one && one.error.code?.startsWith('OFFSETS_')),
  );
  const components: readonly (readonly [FailedQuery['place'], readonly (QueryResult<unknown> | null)[]])[] = [
    ['offsets', [offset, bookmarks, ...ofOffsets]],
    ['source', [log]],
    ['deadLetters', [letters, ...state.filter((one) => !ofOffsets.includes(one))]],
  ];
  return components.flatMap(([place, checks]) => {
    const [error] = checks.flatMap((result) => (result !== null && 'error' in result ? [result.error] : []));
    return error === undefined ? [] : [{ place, ...error }];
  });
}
