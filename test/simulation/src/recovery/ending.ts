import type { ReplaySummary } from '@strandline/pipeline';
import { exempt } from '../exemptions.js';
import type { Row } from './database.js';
import { PIPELINE } from './oracle.js';
import { pointOf } from './positions.js';
import { replay } from './replaying.js';
import type { ReplayCommand } from './scenario.js';
import { acceptsAll, verify } from './verifying.js';
import type { Outcome, World } from './world.js';

/** Milliseconds in which the pipeline must catch up once the faults are over, and between two checks of that. */
const CATCH_UP = 60_000;
const CHECK = 100;
/** Milliseconds after which rows that have not come although the offset has passed them count as lost. */
const GRACE = 3_000;

/** The quiet end of a schedule: the pipeline catches up, and the operator verifies, repairs and replays. */
export async function finish(world: World): Promise<void> {
  const { oracle, faults, operator } = world;
  await catchUp(world);
  if (faults.isLossUnreported) oracle.broken('lost commits are not reported', 'the saved offset covered one');
  world.erasures.checkStores();
  if (!world.hasHistory) return;
  if (world.stories !== null) await world.stories.check();
  const wasIntact =
    !faults.needsOperator && !faults.wasOffsetSet && oracle.excuses.size === 0 && !world.wasHistoryOff;
  const first = await verdict(world);
  const mayBeForgotten = world.rows.some((row) => world.mayBeForgotten(row));
  const isExcused = (): boolean =>
    exempt('undeletedRow', mayBeForgotten) ||
    exempt('unacceptedReformat', first === 'unknown' && world.wereTextsRestored);
  if (wasIntact && first !== 'complete' && !isExcused()) oracle.broken('verify raises a false alarm', first);
  // Only a repair tells a replay that the part of the log behind a moved offset had no events.
  if (first === 'missing' || faults.wasOffsetSet) {
    operator.run({ kind: 'repair', killAfter: null });
    await catchUp(world);
  }
  if (first !== 'complete' && (await verdict(world)) === 'unknown') await verify(world, true);
  const last = first === 'complete' ? first : await verdict(world);
  if (last !== 'complete') oracle.broken('verify is not satisfied by a repair and an acceptance', last);
  oracle.finished();
  await operator.liftControls();
  await rebuild(world, first === 'complete' && oracle.excuses.size === 0);
}

async function verdict(world: World): Promise<string> {
  const outcome = await verify(world);
  if (outcome.kind === 'done') return outcome.value.verdict;
  return outcome.kind === 'failed' ? outcome.code : 'it hangs';
}

/**
 * A history without gaps, whose rows all exist, must serve a replay. That replay is complete unless entries have expired, and then
 * one with `fromTable` is.
 */
async function rebuild(world: World, isVerified: boolean): Promise<void> {
  const { scenario, oracle, store } = world;
  // A replay includes the rows of a repair, also one that was parked and whose commit a failover has lost.
  const ofTable = store.history.all(PIPELINE).filter(({ position }) => position.startsWith('snapshot:'));
  const repaired = world.rows.filter((row) =>
    ofTable.some(({ id, key }) => id === row.id && key === row.key),
  );
  const rows = [...oracle.owed, ...world.effects.map(({ row }) => row), ...repaired];
  const deleted = (): Row[] => rows.filter((row) => !world.isInTable(row) && !world.erasures.isMarked(row));
  const needed = new Set(store.history.all(PIPELINE).map(({ id }) => id));
  const isUnaccepted = world.wereTextsRestored && !(await acceptsAll(world));
  world.isReplayHandlerFixed = world.faults.wasOffsetSet || oracle.excuses.size > 0;
  const outcome = await replayAll(world, 'none');
  // An administrator may delete rows while the replay waits, for an erasure that a failover has undone.
  const lacksPayload = !scenario.setup.payloads && deleted().some(({ id }) => needed.has(id));
  const hasGap = !isVerified || world.wasHistoryOff || lacksPayload;
  const hasExpired = world.rows.some((row) => world.mayHaveExpired(row));
  const needsTable = hasExpired && !hasGap;
  // A rebuild reads the table by itself.
  const isRebuild = scenario.setup.onReplayStart;
  if (!(needsTable && isRebuild))
    judge(
      world,
      hasExpired ? 'a history that expires cannot be replayed' : 'a whole history cannot be replayed',
      outcome,
      () =>
        exempt('expiredEvents', hasExpired && outcome.kind === 'done') ||
        exempt('unreplayableRange', hasGap) ||
        exempt('unacceptedReformat', isUnaccepted),
    );
  if (!needsTable) return;
  // `repaired` lacks a parked row whose entry is gone.
  const hasExpiredLoss = [...world.faults.lostFromRepair].some((row) => world.mayHaveExpired(row));
  const mayBeForgotten = rows.some((row) => world.mayBeForgotten(row));
  judge(
    world,
    'the table does not make up for expired events',
    isRebuild ? outcome : await replayAll(world, 'fromTable'),
    () =>
      exempt('unreplayableRange', deleted().length > 0) ||
      exempt('unacceptedReformat', world.wereTextsRestored || world.wereTakenForNew) ||
      // A row that has taken an expired id seems to have replaced its event, even if that was erased or its commit lost.
      exempt('expiredLoss', hasExpiredLoss || world.rows.some((row) => world.hasOldId(row))) ||
      exempt('undeletedRow', mayBeForgotten),
  );
}

function replayAll(world: World, option: ReplayCommand['option']): Promise<Outcome<ReplaySummary>> {
  return replay(world, { kind: 'replay', from: 'earliest', key: null, option, killAfter: null });
}

/** @param mayLackEvents excuses a refusal or an incomplete result, and no other failure */
function judge(
  { oracle, erasures, wasWarnedOfOrder, wereTextsRestored }: World,
  rule: string,
  outcome: Outcome<ReplaySummary>,
  mayLackEvents: () => boolean,
): void {
  const doubtsOrder = JSON.stringify(outcome).includes('A repair may have delivered rows after newer events');
  const isExcused = (): boolean =>
    mayLackEvents() || exempt('confirmedRepair', wasWarnedOfOrder && doubtsOrder);
  // A skipped dead letter keeps the text that its row had while it was reformatted, so the row no longer passes for it.
  const hasFailed = outcome.kind === 'failed' && outcome.code === 'REPLAY_FAILED';
  if (exempt('unacceptedReformat', hasFailed && wereTextsRestored)) return;
  // An erased row that was reformatted is replayed, and can fail or be deleted meanwhile.
  const isAtRow =
    hasFailed || (outcome.kind === 'failed' && outcome.message.includes('was deleted just now'));
  if (exempt('changedErasedRow', isAtRow && erasures.changed.length > 0)) return;
  if (outcome.kind === 'failed' && !(outcome.code === 'REPLAY_INCOMPLETE' && isExcused()))
    oracle.broken(rule, `${outcome.code}: ${outcome.message}`);
  if (outcome.kind === 'done' && !outcome.value.complete && !isExcused())
    oracle.broken(rule, `it is not complete: ${outcome.value.omissions.join(' ')}`);
}

async function catchUp(world: World): Promise<void> {
  const { oracle, operator, clock, service } = world;
  const began = clock.now;
  // The operator's last command may be a replay that waits for a failed deletion.
  const isInTime = (): boolean => clock.now < began + CATCH_UP || world.excusesWaitAt(clock.now - CATCH_UP);
  const target = world.database.end;
  let caughtUpAt = Infinity;
  for (let check = 0; isInTime(); check += 1) {
    const effects = world.effects.length;
    await world.sleep(CHECK);
    // A command can be waiting for a hold that a restore has brought back.
    if ((check + 1) % (operator.isIdle ? 20 : 100) === 0) await operator.liftControls();
    if (!operator.isIdle) continue;
    await operator.skip();
    await operator.retry();
    const isWaiting = world.store.letters.all(PIPELINE).some(({ state }) => state === 'waiting');
    // After a restore of the SQL store, the saved offset is ahead of the events that are delivered again.
    const isQuiet = world.effects.length === effects;
    const isCaughtUp = service.isRunning && isQuiet && !isWaiting && hasSaved(world, target);
    caughtUpAt = isCaughtUp ? Math.min(caughtUpAt, clock.now) : Infinity;
    // A session notices a restore only when it next writes.
    if (clock.now - caughtUpAt >= (oracle.isAtRest ? 0 : GRACE)) {
      world.isCaughtUp = true;
      oracle.finished();
      return;
    }
  }
  oracle.broken('the pipeline does not catch up', service.failure?.message ?? 'it has no error');
}

function hasSaved({ offsets, database }: World, point: number): boolean {
  const saved = offsets.saved(PIPELINE);
  if (saved === undefined) return false;
  const { identity, watermark } = saved;
  const isOfThisLog =
    identity['system'] === String(database.system) && identity['timeline'] === String(database.timeline);
  return isOfThisLog && pointOf(watermark) >= point;
}
