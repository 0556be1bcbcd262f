import type { HeldBack, OrderedRows, OutboxPruner, OutboxReader, RegisteredPipeline } from '@strandline/core';
import type { Database, Row } from './database.js';
import { eventOf, rowNumberOf, TABLE } from './events.js';
import { horizonQueries } from './horizon.js';
import { pointOf, positionOf } from './positions.js';
import type { World } from './world.js';

/** Ids in a page of a scan. */
const PAGE = 8;

export function outboxReader(world: World): OutboxReader {
  const { database, scenario } = world;
  return {
    table: TABLE,
    order: scenario.setup.orderedBy,
    // Pages of one to three rows, as if the rows were large.
    read: (references, isPaged) =>
      Promise.resolve(
        references
          .slice(0, isPaged === true ? 1 + (references.length % 3) : Infinity)
          .map(({ id, position, transaction }) => {
            const row = database.contents.table.get(id);
            return row === undefined
              ? null
              : eventOf(
                  row,
                  scenario.setup,
                  row.n < world.healedBelow,
                  { id, position, transaction },
                  row.n < world.reformattedBelow,
                );
          }),
      ),
    remap: (events) =>
      Promise.resolve(
        events.map((event) => {
          const { id, position, transaction } = event;
          const row = world.rows[rowNumberOf(event)];
          return row === undefined
            ? null
            : eventOf(row, scenario.setup, world.isMappable(row), { id, position, transaction });
        }),
      ),
    existing: (ids) => Promise.resolve(ids.filter((id) => database.contents.table.has(id))),
    orderValues: (ids) => Promise.resolve([orderValues(world, ids)]),
    ...(scenario.setup.horizon !== undefined && horizonQueries(world, () => sortedIds(world))),
    async *scan(rows) {
      const ids = await Promise.resolve(rows === 'filtered-out' ? [] : sortedIds(world));
      for (let from = 0; from < ids.length; from += PAGE) yield ids.slice(from, from + PAGE);
    },
    logEnd: () => Promise.resolve(positionOf(database.end)),
    close: () => Promise.resolve(),
  };
}

function valueOf({ scenario }: World, { id, createdAt }: Row): number {
  return scenario.setup.orderedBy === 'id' ? Number(id) : createdAt;
}

function sortedIds(world: World): string[] {
  const rows = [...world.database.contents.table.values()];
  return rows.sort((a, b) => valueOf(world, a) - valueOf(world, b)).map(({ id }) => id);
}

function orderValues(world: World, ids: readonly string[]): OrderedRows {
  const name = world.scenario.setup.orderedBy;
  const found = ids.flatMap((id) => world.database.contents.table.get(id) ?? []);
  const rows = new Map(found.map((row) => [row.id, [String(valueOf(world, row))]]));
  const ranks = new Map(found.map((row) => [row.id, BigInt(valueOf(world, row))]));
  // The id is a counter, and the time is named in `snapshotOrder`.
  return { table: TABLE, columns: [name], counter: name === 'id' ? name : null, rows, rankedBy: name, ranks };
}

/** Every row is old enough. As on MySQL, the server does not know its readers. */
export function outboxPruner({ database, oracle, seen }: World): OutboxPruner {
  const unpartitioned = (): Promise<never> => Promise.reject(new Error('the outbox has no partitions'));
  return {
    outbox: TABLE,
    relationOf: ({ system }) => {
      if (system === undefined) return 'unknown';
      return system === String(database.system) ? 'reads' : 'other';
    },
    look: () => {
      const rows = [...database.contents.table.values()];
      // The key includes `n`: a pruner's session does not outlive a failover or a truncation.
      const old = rows.map(({ id, n }) => [id, String(n)]);
      return Promise.resolve({ old, ids: rows.map(({ id }) => id), looked: rows.length, last: null });
    },
    end: () => Promise.resolve(positionOf(database.end)),
    heldBack: (end, pipelines) =>
      Promise.resolve(pipelines.flatMap((one) => behind(database, one, pointOf(end)))),
    remove: (keys) => {
      const { table } = database.contents;
      const rows = [...table.values()].filter((row) => keys.some(([, n]) => n === String(row.n)));
      for (const row of rows) {
        oracle.pruned(row);
        seen.pruned += 1;
        table.delete(row.id);
      }
      return Promise.resolve(rows.length);
    },
    partitions: () => Promise.resolve([]),
    setAside: unpartitioned,
    drop: unpartitioned,
    load: () => Promise.resolve({ active: 0, replicas: [] }),
    survey: () => Promise.resolve({ old: database.contents.table.size, oldest: null }),
    oldest: () => Promise.resolve(null),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
}

function behind(database: Database, { pipeline, offset }: RegisteredPipeline, end: number): HeldBack[] {
  const { identity, watermark } = offset;
  if (identity['system'] !== undefined && identity['system'] !== String(database.system)) return [];
  const point = pointOf(watermark);
  const hasSettled =
    identity['timeline'] === String(database.timeline) && point >= end && point <= database.end;
  return hasSettled
    ? []
    : [{ who: `pipeline ${pipeline}`, at: watermark, why: 'it has not settled these rows' }];
}
