import { createHash } from 'node:crypto';
import {
  addTallies,
  NO_ROWS,
  type DeadLetterStore,
  type HorizonOutbox,
  type OutboxReader,
  type RowTally,
} from '@strandline/core';
import { HORIZON_SCHEDULE, ORDER_EVIDENCE } from '@strandline/recovery';
import type { Row } from './database.js';
import { isDamaged, TABLE } from './events.js';
import type { RecoveryScenario } from './scenario.js';
import type { World } from './world.js';

// A schedule has a few rows and lasts a few seconds.
Object.assign(HORIZON_SCHEDULE, { rows: 1, age: 700, rest: 3, settle: 400, tick: 60, reload: 200 });

const USUAL_EVIDENCE = ORDER_EVIDENCE.entries;

/** The rows that show the table's order are always read. Unless a schedule needs them for that, the horizon must stand for nearly all. */
export function limitEvidence({ setup, commits }: RecoveryScenario): void {
  const isNeeded = setup.horizon === undefined || commits.some(({ isOld }) => isOld);
  ORDER_EVIDENCE.entries = isNeeded ? USUAL_EVIDENCE : 1;
}

/** Ids in a page of a scan. */
const PAGE = 3;

/** The updates that each row has had, and the transaction of the last one. */
const versions = new WeakMap<Row, { readonly updates: string; readonly xmin: number }>();

/** The queries that Postgres answers from `xmin`. */
export function horizonQueries(
  world: World,
  sortedIds: () => string[],
): HorizonOutbox & Pick<OutboxReader, 'sizes'> {
  const { database } = world;
  const rowsOf = (ids: readonly string[]): Row[] =>
    ids.flatMap((id) => database.contents.table.get(id) ?? []);
  const isRecent = (row: Row, horizon: bigint | null): boolean =>
    horizon === null ||
    xminOf(world, row) >= horizon ||
    (world.scenario.setup.horizon === 'wrapped' && row.n % 3 === 0);
  return {
    sizes: () => Promise.resolve([{ table: TABLE, rows: database.contents.table.size, slowLookUp: null }]),
    horizon: () => {
      for (const row of database.contents.table.values()) xminOf(world, row);
      return Promise.resolve({ horizon: BigInt(database.oldestTransaction), server: serverOf(world) });
    },
    async *scanSince(horizon) {
      const rows = await Promise.resolve(rowsOf(sortedIds()));
      const recent = rows.filter((row) => isRecent(row, horizon));
      yield { ids: [], recent: tallyOf(recent), older: tallyOf(rows.filter((row) => !recent.includes(row))) };
      for (let from = 0; from < recent.length; from += PAGE)
        yield { ids: recent.slice(from, from + PAGE).map(({ id }) => id), recent: NO_ROWS, older: NO_ROWS };
    },
    tally: (ids, horizon) => Promise.resolve(tallyOf(rowsOf(ids).filter((row) => isRecent(row, horizon)))),
  };
}

/** Lets the store name its server, which is the outbox's only with `sharedStore`. */
export function withServerName(world: World, store: DeadLetterStore): DeadLetterStore {
  const { checkpoints } = store;
  const { horizon, sharedStore } = world.scenario.setup;
  if (horizon === undefined || checkpoints === undefined) return store;
  const instance = (): Promise<string> => Promise.resolve(sharedStore ? serverOf(world) : 'the store');
  return { ...store, checkpoints: { ...checkpoints, instance } };
}

function serverOf({ database }: World): string {
  return `${String(database.system)}.${String(database.timeline)}`;
}

/** The operator's updates change no `Row`, so each gets its transaction when it is first seen. */
function xminOf(world: World, row: Row): number {
  const { database, scenario, reformattedBelow, healedBelow } = world;
  const updates = [
    row.n < reformattedBelow && 'reformatted',
    row.n < healedBelow && isDamaged(row) && 'healed',
  ].join();
  if (updates !== (versions.get(row)?.updates ?? 'false,false'))
    versions.set(row, { updates, xmin: database.contents.nextTransaction++ });
  // The rows of an attached partition are not in the log, and were written long ago.
  const isAttached = scenario.setup.horizon === 'attached' && database.omitted.has(row);
  return versions.get(row)?.xmin ?? (isAttached ? 0 : row.xmin);
}

/** As on Postgres, a new row that has taken an id has the hash of the old one. */
function tallyOf(rows: readonly Row[]): RowTally {
  const hashOf = ({ id }: Row): bigint => createHash('sha256').update(id).digest().readBigInt64BE();
  return rows.reduce((tally, row) => addTallies(tally, { rows: 1, sum: hashOf(row) }), NO_ROWS);
}
