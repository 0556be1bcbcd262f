import type { HeldBack, OutboxPruner, OutboxReader, RegisteredPipeline } from '@strandline/core';
import type { Database } from './database.js';
import { eventOf, rowNumberOf, TABLE } from './events.js';
import { pointOf, positionOf } from './positions.js';
import type { World } from './world.js';

/** Ids in a page of a scan. */
const PAGE = 8;

export function outboxReader(world: World): OutboxReader {
  const { database, scenario } = world;
  return {
    table: TABLE,
    order: 'id',
    read: (references) =>
      Promise.resolve(
        references.map(({ id, position, transaction }) => {
          const row = database.contents.table.get(id);
          return row === undefined
            ? null
            : eventOf(row, scenario.setup, row.n < world.healedBelow, { id, position, transaction });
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
    ...(scenario.setup.checks && marking(world)),
    async *scan(rows, above) {
      const least = Number(above?.get(TABLE)?.value ?? 0);
      world.seen.bounded += Number(least > 0);
      const ids = await Promise.resolve(
        rows === 'filtered-out' ? [] : idsOf(database).filter((id) => Number(id) > least),
      );
      for (let from = 0; from < ids.length; from += PAGE) yield ids.slice(from, from + PAGE);
    },
    logEnd: () => Promise.resolve(positionOf(database.end)),
    close: () => Promise.resolve(),
  };
}

function idsOf({ contents }: Database): string[] {
  return [...contents.table.keys()].sort((a, b) => Number(a) - Number(b));
}

function marking({ database, clock }: World): Pick<OutboxReader, 'frontier' | 'orderValues'> {
  return {
    frontier: () => {
      const id = idsOf(database).at(-1);
      const top =
        id === undefined ? null : ({ id, column: 'id', kind: 'counter', value: BigInt(id) } as const);
      return Promise.resolve({
        tables: [{ table: TABLE, top }],
        running: [...database.open].map(({ name }) => name),
        server: `${String(database.system)}.${String(database.timeline)}`,
        clock: BigInt(Math.round(clock.wall)) * 1_000n,
      });
    },
    orderValues: (ids) => {
      const found = ids.filter((id) => database.contents.table.has(id));
      const rows = new Map(found.map((id) => [id, { id: BigInt(id) }]));
      return Promise.resolve([{ table: TABLE, columns: [{ name: 'id', isPresumed: true }], rows }]);
    },
  };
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
