import { SNAPSHOT_PREFIX } from '@strandline/core';
import type { RebuildOptions, ReplaySummary } from '@strandline/pipeline';
import { exempt } from '../exemptions.js';
import { Client } from './client.js';
import type { Row } from './database.js';
import { isDamaged } from './events.js';
import { PIPELINE } from './oracle.js';
import { positionOf } from './positions.js';
import { COMMAND_TIMEOUT } from './process.js';
import { ReplayOracle } from './replay-oracle.js';
import type { ReplayCommand } from './scenario.js';
import type { Outcome, World } from './world.js';

/**
 * Runs a replay with the handler `rebuild`, resumes it if it is killed, and judges its result. In a config with `onReplayStart`, the
 * operator asks for a whole range with `rebuild`.
 */
export async function replay(world: World, command: ReplayCommand): Promise<Outcome<ReplaySummary>> {
  const { oracle, faults } = world;
  const { key, option, killAfter } = command;
  const middle = command.from === 'middle' ? middleRow(world) : undefined;
  const saved = middle && faults.savedPoints.get(middle);
  const after = saved === null ? undefined : middle;
  const from = after === undefined ? 'earliest' : { position: positionOf(saved ?? after.point) };
  const isRebuild = world.scenario.setup.onReplayStart && after === undefined;
  const readsTable = isRebuild ? world.hasHistory : option === 'fromTable' && after === undefined;
  const options: RebuildOptions = {
    handler: 'rebuild',
    ...(key !== null && { key }),
    ...(option === 'allowIncomplete' && { allowIncomplete: true }),
    ...(option === 'fromTable' && after === undefined && { fromTable: true }),
  };
  const [{ rewinds }, { storeRestores }] = [faults, world];
  const isOutdated = (applies: boolean): boolean =>
    exempt('outdatedAnswer', applies && faults.rewinds !== rewinds);
  const broken = oracle.broken.bind(oracle);
  const lostBefore = new Set(world.discarded);
  const traceless = new Set(oracle.owed.filter((row) => isTraceless(world, row)));
  const expected = new ReplayOracle(
    oracle,
    (row) => row.n > (after?.n ?? -1) && (key ?? row.key) === row.key,
    broken,
  );
  const isPoisonSkipped = oracle.owed.every((row) =>
    isDamaged(row) ? row.n < world.healedBelow : row.fate !== 'poison' || world.letterOf(row) === 'skipped',
  );
  // A replay that cannot ask the store does not know of the skip.
  const mayFail = !world.isQuiet && world.scenario.setup.failingCalls > 0;
  const recorded = new Set(world.rows.filter((row) => world.isRecorded(row)));
  const earlier = repairedIds(world);
  const rowsBefore = world.rows.length;
  // A name of its own keeps it from resuming an earlier one.
  const as = `replay-${String((world.seen.replays += 1))}`;
  const clients: Client[] = [];
  const run = (timeout: number): Promise<Outcome<ReplaySummary>> => {
    const client = new Client(world, 'replay');
    clients.push(client);
    return world.runIn(
      client,
      timeout,
      async (pipeline) =>
        (await (isRebuild ? pipeline.rebuild({ ...options, as }) : pipeline.replay({ ...options, from, as })))
          .finished,
    );
  };
  let outcome = await run(killAfter ?? COMMAND_TIMEOUT);
  if (outcome.kind === 'killed') outcome = await run(COMMAND_TIMEOUT);

  const start = clients.findLast(({ replayStart }) => replayStart !== null)?.replayStart;
  if (start && !isRebuild) oracle.broken('a replay clears', as);
  if (start?.complete === false && option !== 'allowIncomplete')
    broken('onReplayStart runs for an incomplete rebuild', 'allowIncomplete was not set');
  if (
    outcome.kind === 'failed' &&
    outcome.code === 'REPLAY_FAILED' &&
    isPoisonSkipped &&
    world.rows.length === rowsBefore &&
    !mayFail &&
    !exempt('outdatedAnswer', world.storeRestores !== storeRestores) &&
    !exempt('unacceptedReformat', world.wereTextsRestored) &&
    !exempt(
      'changedErasedRow',
      world.erasures.changed.some(({ fate }) => fate === 'poison'),
    ) &&
    !exempt(
      'erasedWithoutHistory',
      !world.hasHistory && world.rows.some((row) => row.fate === 'poison' && world.erasures.isMarked(row)),
    )
  )
    broken('a skipped event stops a replay', outcome.message);
  if (outcome.kind !== 'done' || outcome.value.state !== 'completed') return outcome;
  const isComplete = outcome.value.complete;
  // A rebuild lists a key that it cannot restore, where a replay is refused.
  if (start === undefined && isRebuild) {
    if (isComplete) broken('a complete rebuild has cleared nothing', as);
    return outcome;
  }
  world.seen.completeReplays += Number(isComplete);
  // The hook empties the projection.
  const kept = clients.slice(
    Math.max(
      0,
      clients.findLastIndex(({ replayStart }) => replayStart !== null),
    ),
  );
  // A resumed replay reports what it has lost since the hook ran.
  const isWhole = isComplete || clients.at(-1)?.replayStart?.complete === true;
  // A replay that was not refused may lack only the events that the history lacks, that have expired, or that the table was to serve.
  const isKept = (row: Row): boolean => option !== 'allowIncomplete' && world.hasHistory && recorded.has(row);
  const isExpired = (row: Row): boolean =>
    world.mayHaveExpired(row) || (readsTable && mayHaveGap(world) && !world.isInTable(row));
  // The history has a repair's rows at the place of the repair, so a range after it must say that it may lack them.
  const reportsRepair = JSON.stringify(outcome.value).includes('lies just before the range');
  const reportsChange = !isComplete && JSON.stringify(outcome.value).includes('differ from the events');
  const mayLack = (row: Row): boolean =>
    isOutdated(world.discarded.has(row) || (reportsChange && !world.isInTable(row))) ||
    exempt('deletedWithoutTrace', traceless.has(row)) ||
    exempt('acceptedLoss', after !== undefined && faults.givenUpOmitted.has(row)) ||
    exempt('expiredEvents', !isWhole && isExpired(row)) ||
    (reportsRepair && !isWhole && after !== undefined && world.database.omitted.has(row));
  const repaired = earlier.union(repairedIds(world));
  const reportsOrder = JSON.stringify(outcome.value).includes('after newer events');
  expected.completed(
    kept.flatMap(({ replayed }) => replayed),
    (row) => isWhole || isKept(row),
    mayLack,
    (row) => world.discarded.has(row) && !isOutdated(!lostBefore.has(row)) && !isUnplaced(world, row),
    (row) => !isComplete && reportsOrder && repaired.has(row.id),
  );
  return outcome;
}

function repairedIds({ store }: World): Set<string> {
  const entries = store.history.all(PIPELINE);
  return new Set(entries.filter(({ position }) => position.startsWith(SNAPSHOT_PREFIX)).map(({ id }) => id));
}

function mayHaveGap({ faults, discarded }: World): boolean {
  return faults.hasLostLog || faults.wasOffsetSet || discarded.size > 0;
}

/** The row was never recorded, its part of the log was lost, given up, skipped or read without a history, and nothing shows its deletion. */
function isTraceless(world: World, row: Row): boolean {
  const isShown = world.showsDeletions() && !world.oracle.traceless.has(row);
  if (!(mayHaveGap(world) || world.wasHistoryOff) || world.isInTable(row) || isShown) return false;
  const isRecorded = world.store.history
    .all(PIPELINE)
    .some(({ position }) => position === positionOf(row.point));
  return !isRecorded;
}

/** It was read from the table, or the pipeline left its cluster before it had followed the failover. */
function isUnplaced({ store, faults }: World, row: Row): boolean {
  const isFromTable = store.history
    .all(PIPELINE)
    .some(
      ({ id, key, position }) =>
        id === row.id &&
        (key === row.key || (row.fate === 'keyless' && key === 'unordered:unknown')) &&
        position.startsWith(SNAPSHOT_PREFIX),
    );
  return exempt('unplacedLoss', isFromTable || faults.lostBeforeMove.has(row));
}

/** A row of the present cluster. */
export function middleRow({ oracle, database }: World): Row | undefined {
  const rows = oracle.owed.filter(({ system }) => system === database.system);
  return rows[Math.floor(rows.length / 3)];
}
