import { allowFor } from '../exemptions.js';
import { FORKED, lastEventOf } from './continuity.js';
import type { Row } from './database.js';
import { isDamaged } from './events.js';
import { nameOf, PIPELINE } from './oracle.js';
import { pointOf } from './positions.js';
import type { Fault, Scheduled } from './scenario.js';
import type { World } from './world.js';

/** Milliseconds in which an owner learns of a hold and saves its offset. */
const HOLD_NOTED = 1_300;

/** The faults of the infrastructure, and what each of them permits the pipeline to do. */
export class Faults {
  /** Counts the faults that have taken something from the log, the table or a store. */
  count = 0;
  /** Counts the failovers, restores and truncations among them, which can make a command's answer out of date. */
  rewinds = 0;
  /** Something has happened after which the pipeline may stop for an operator. */
  mayStop = false;
  /** The saved offset covers a discarded event, and nothing has reported that yet. */
  isLossUnreported = false;
  wasOffsetSet = false;
  /** The rows that were waiting in the log when it was lost, in the order of the losses. */
  readonly lostOnTheWay: Row[] = [];
  /** The rows whose deletion a failover has undone. */
  readonly undeleted = new Set<Row>();
  /** Discarded rows of a cluster that was left before the pipeline had claimed its offset on the promoted server. */
  readonly lostBeforeMove = new Set<Row>();
  /** The rows of `gaveUpOmitted`. */
  readonly givenUpOmitted = new Set<Row>();
  /** Discarded rows that a repair had parked. */
  readonly lostFromRepair = new Set<Row>();
  /** For rows whose positions have shifted: the one that a user can have saved, if the row was settled by then. */
  readonly savedPoints = new Map<Row, number | null>();
  /** Where each row was before the latest shift of positions. */
  readonly #unshifted = new Map<Row, number>();
  readonly #world: World;
  #hasFailedOver = false;
  /** A row that the history has from a repair, and whose commit the last failover has lost. */
  #lostHandled: Row | undefined;
  hasLostLog = false;
  #hadHistoryAtLoss = true;
  #wasTruncated = false;

  constructor(world: World) {
    this.#world = world;
  }

  /** Whether the pipeline may stop for an operator. A lost log is no reason if it can be repaired safely. */
  get needsOperator(): boolean {
    const { scenario, seen, wasHistoryOff, storeRestores } = this.#world;
    const { onGap, deletesRows } = scenario.setup;
    // Only a delivered row that is still there shows that the outbox keeps its rows.
    const keepsRows =
      !deletesRows &&
      !this.#world.erasures.mayLookLikeLoss() &&
      seen.pruned === 0 &&
      !this.#wasTruncated &&
      this.#hadHistoryAtLoss;
    const isSafe =
      onGap === 'repair' && keepsRows && !wasHistoryOff && !this.wasOffsetSet && storeRestores === 0;
    return this.mayStop || (this.hasLostLog && !isSafe);
  }

  schedule(fault: Scheduled<Fault>): void {
    const { clock, service } = this.#world;
    const isKilled = fault.down > 0 || fault.kind === 'crash';
    let strike = (): void => undefined;
    if (isKilled)
      clock.after(fault.at - fault.down, () => {
        this.#world.say(() => 'the process is killed');
        service.kill();
      });
    clock.after(fault.at - ('lag' in fault ? fault.lag : 0), () => {
      strike = this.#prepare(fault);
    });
    clock.after(fault.at, () => {
      this.#world.say(() => `FAULT ${JSON.stringify(fault)}`);
      strike();
      if (isKilled) service.resume();
    });
  }

  /** An offset that an operator has set does not show which events were read, so any fork before it stops the pipeline. */
  offsetSet(): void {
    this.wasOffsetSet = true;
    this.mayStop ||= this.#hasFailedOver;
    this.#damaged();
  }

  /** An error or a report has named a gap. */
  reported(code: string, problem: string): void {
    if (code === FORKED || problem.includes('A failover has also discarded')) this.isLossUnreported = false;
    if (
      this.#lostHandled !== undefined &&
      problem.includes('No record shows that a lost event had reached the handler')
    )
      this.#world.oracle.broken('a lost commit is reported as not delivered', nameOf(this.#lostHandled));
  }

  /** A message or a report has this text. Without a whole record of any row, nothing shows that the ids have not started over. */
  said(text: string): void {
    if (!text.includes('cannot be told from the earlier events')) return;
    const world = this.#world;
    const isRemembered = (row: Row): boolean =>
      world.scenario.setup.forgetsKeys !== true &&
      world.mayHaveExpired(row) &&
      world.effects.some((effect) => effect.row === row);
    const hasWholeRecord = world.oracle.owed.some(
      (row) => !isDamaged(row) && world.isInTable(row) && (world.isRecorded(row) || isRemembered(row)),
    );
    // If they have, a row that equals its record may well be new.
    this.mayStop ||=
      world.rows.some((row) => world.hasOldId(row)) || allowFor('noFingerprint', !hasWholeRecord);
  }

  /** An operator has confirmed that a move of the offset may skip the rows that a new server's log omits. */
  gaveUpOmitted(): void {
    const { oracle, database, offsets } = this.#world;
    const read = pointOf(offsets.saved(PIPELINE)?.watermark ?? '0/0');
    // The log after the offset also omits an unread row that a shift has put before it.
    const hidden = [...this.#unshifted].flatMap(([row, point]) =>
      point > read && row.point <= read ? row : [],
    );
    for (const row of [...database.omitted, ...hidden]) this.givenUpOmitted.add(row);
    oracle.passed([...database.omitted, ...hidden]);
  }

  /** Takes the copy that the fault goes back to, and returns the fault. */
  #prepare(fault: Fault): () => void {
    const { database, offsets, rows } = this.#world;
    const { kind } = fault;
    switch (kind) {
      case 'omit commits': {
        const { length } = rows;
        return this.#silently(() => {
          const read = pointOf(offsets.saved(PIPELINE)?.watermark ?? '0/0');
          for (const row of rows.slice(length)) if (row.point > read) database.omitted.add(row);
        });
      }
      case 'shift positions':
        return this.#silently(() => {
          const read = pointOf(offsets.saved(PIPELINE)?.watermark ?? '0/0');
          for (const row of rows)
            if (!this.savedPoints.has(row)) this.savedPoints.set(row, row.point <= read ? row.point : null);
          for (const row of database.contents.log) this.#unshifted.set(row, row.point);
          database.shift(fault.commits);
        });
      case 'prepared failover':
      case 'failover':
        return this.#failover(kind === 'prepared failover');
      case 'restore store':
        return this.#restoreStore();
      case 'restore offsets': {
        const { generation } = offsets;
        const restore = offsets.backUp();
        const { storeRestores } = this.#world;
        return () => {
          if (offsets.generation !== generation) return;
          this.rewinds += 1;
          const lost = offsets.saved(PIPELINE);
          this.#loseOffsets(restore);
          if (this.#world.storeRestores === storeRestores) this.#world.moves.restored(lost);
        };
      }
      case 'lose offsets':
        return () => {
          // Only the offset says that the rows of a repair are on their way.
          if (this.#world.isInRepair) this.rewinds += 1;
          this.#loseOffsets(offsets.lose.bind(offsets));
        };
      case 'lose log':
      case 'move':
        return () => {
          this.mayStop ||= kind === 'move';
          this.#loseLog(() => {
            if (kind === 'move') this.#move();
            else database.loseLog();
          });
        };
      case 'purge log': {
        const { end, incarnation } = database;
        return () => {
          // The point belongs to a log that is gone.
          if (database.incarnation !== incarnation) return;
          this.#loseLog(() => {
            database.purge(end);
          });
        };
      }
      case 'reuse ids':
        return () => {
          this.#damaged();
          this.rewinds += 1;
          this.#wasTruncated = true;
          database.truncate();
          if (this.#world.isInRepair) this.#world.oracle.repairing();
        };
      case 'end neighbour':
        return () => {
          this.#world.neighbour.kill();
        };
      case 'crash':
        return () => undefined;
    }
  }

  /** A failover to a standby that has every commit, and whose log is damaged. */
  #silently(damage: () => void): () => void {
    return () => {
      this.#lostLog();
      this.#failover(true)();
      // Without checks, the source vouches for each failover.
      if (this.#world.scenario.setup.checks) damage();
    };
  }

  #move(): void {
    const { database, discarded } = this.#world;
    if (!this.#isOffsetCurrent()) for (const row of discarded) this.lostBeforeMove.add(row);
    database.move();
  }

  #isOffsetCurrent(): boolean {
    const { database, offsets } = this.#world;
    const identity = offsets.saved(PIPELINE)?.identity;
    return (
      identity?.['system'] === String(database.system) && identity['timeline'] === String(database.timeline)
    );
  }

  #failover(isPrepared: boolean): () => void {
    const world = this.#world;
    const { database, oracle, offsets } = world;
    const { incarnation } = database;
    const standby = database.standby();
    const copiedAt = world.clock.now;
    const restoreStore = world.scenario.setup.sharedStore ? world.backUpStore() : null;
    if (isPrepared) database.horizon = Math.min(database.horizon, database.end);
    world.say(() => 'the standby stops receiving');
    return () => {
      // The standby was one of a server that is gone.
      if (database.incarnation !== incarnation) return;
      const saved = offsets.saved(PIPELINE);
      const isCurrent = saved !== undefined && this.#isOffsetCurrent();
      for (const row of standby.table.values()) if (!world.isInTable(row)) this.undeleted.add(row);
      const { end } = database;
      const discarded = database.promote(standby);
      if (discarded.length > 0 || database.end < end) world.lostEnds += 1;
      const ofTable = world.store.history
        .all(PIPELINE)
        .filter(({ position }) => position.startsWith('snapshot:'));
      const isRecorded = (row: Row): boolean =>
        restoreStore === null && !world.scenario.setup.expires && ofTable.some(({ id }) => id === row.id);
      this.#lostHandled = discarded.find(
        (row) => isRecorded(row) && world.effects.some((effect) => effect.row === row),
      );
      const isOfRepair = (row: Row): boolean =>
        world.letterOf(row) === 'repaired' ||
        (world.letterOf(row) === 'skipped' && ofTable.some(({ id }) => id === row.id));
      const wereHandedOver = oracle.discarded(discarded) || discarded.some(isOfRepair);
      for (const row of discarded) world.discarded.add(row);
      for (const row of discarded) if (world.letterOf(row) === 'repaired') this.lostFromRepair.add(row);
      restoreStore?.();
      this.#damaged();
      this.rewinds += 1;
      this.#hasFailedOver = true;
      // A repair has read its rows from the table when it was planned.
      this.mayStop ||= wereHandedOver || this.wasOffsetSet || (world.isInRepair && discarded.length > 0);
      const lastEvent = isCurrent && 'lastEvent' in saved.identity ? lastEventOf(saved) : null;
      this.isLossUnreported =
        discarded.some(({ point }) => point === lastEvent) &&
        !allowFor(
          'outdatedAnswer',
          world.isRepairing && world.storeRestores > (restoreStore === null ? 0 : 1),
        );
      // A hold that the standby lacks survives only if the owner has noted it in the offset.
      const isWatched = isPrepared && world.service.isRunning && world.scenario.setup.failingCalls === 0;
      const openedAt = world.owners.get(PIPELINE)?.openedAt ?? Infinity;
      const lacking = [...world.holds].filter(([, heldAt]) => restoreStore !== null && heldAt >= copiedAt);
      for (const [key, heldAt] of lacking)
        if (allowFor('lostHold', !isWatched || world.clock.now - Math.max(heldAt, openedAt) < HOLD_NOTED))
          world.holds.delete(key);
    };
  }

  #restoreStore(): () => void {
    const world = this.#world;
    const { storeRestores } = world;
    const restore = world.backUpStore();
    world.say(() => 'the store is backed up');
    return () => {
      if (world.storeRestores !== storeRestores) return;
      restore();
      this.#damaged();
      this.rewinds += 1;
      // A repair that had ended may have come back, and its rows may be gone by now.
      if (world.isInRepair) world.oracle.repairing();
      this.mayStop ||= world.scenario.setup.log === 'slot';
      world.holds.clear();
    };
  }

  #loseLog(lose: () => void): void {
    this.dropLog(() => {
      this.#lostLog();
      lose();
    });
  }

  /** A fault loses the log, or a refused repair gives up the one that it has begun. */
  dropLog(lose: () => void): void {
    const world = this.#world;
    const coming = world.oracle.owed.filter((row) => world.isInLog(row) && world.isComing(row));
    lose();
    this.lostOnTheWay.push(...coming.filter((row) => !world.isInLog(row)));
  }

  #lostLog(): void {
    this.hasLostLog = true;
    this.#hadHistoryAtLoss &&= this.#world.store.history.all(PIPELINE).length > 0;
    this.#damaged();
  }

  #loseOffsets(lose: () => void): void {
    lose();
    this.#damaged();
    this.#world.holds.clear();
  }

  #damaged(): void {
    this.count += 1;
    this.isLossUnreported = false;
    this.#world.oracle.damaged();
  }
}
