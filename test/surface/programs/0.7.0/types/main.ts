// Compiles against 0.7.0. It is never run.
import { emitEvent, insertEvent, insertEvents, prismaExecutor, type Executor } from '@strandline/outbox';
import type { Pool } from 'pg';
import { batchInbox, definePipeline, inbox, route, routeEffect } from 'strandline';
import type { InboxAdapter, OffsetStore, Source } from 'strandline';
import { z } from 'zod';

declare const executor: Executor;
const schemas = { Paid: z.object({ cents: z.number() }) };
const paid = { key: 'a', type: 'Paid', payload: { cents: 1 } } as const;

// Producers
insertEvent(executor, paid, { schemas }) satisfies Promise<string>;
insertEvents(executor, [paid]) satisfies Promise<string[]>;
emitEvent(executor, paid, { schemas, prefix: 'shop' });
// @ts-expect-error The payload is wrong.
insertEvent(executor, { ...paid, payload: {} }, { schemas });

// Pipelines
declare const base: { name: string; source: Source; offsets: OffsetStore };
const batch = { max: 2 };
definePipeline({ ...base, defaults: '0.7', handle: ({ id }) => id, handlers: { audit: ({ id }) => id } });
definePipeline({ ...base, batch: { max: 2 }, handle: (events) => events.map(({ id }) => id) });
definePipeline({ ...base, threads: 1, handle: new URL('file:///handler.js') });
definePipeline({ ...base, load: () => ({ handle: ({ id }) => id }) });
definePipeline({ ...base, batch, load: () => ({ handle: (events) => events.length }) });
const circular = definePipeline({ ...base, handle: () => circular.stop() });

// Inboxes
interface Tx {
  save(): void;
}
declare const pool: Pool;
inbox(pool, (tx, { id }) => tx.query<{ n: number }>('', [id]));
(client: { transaction<T>(work: (tx: Tx) => Promise<T>): Promise<T> }) => inbox(client, (tx) => tx.save());
(adapter: InboxAdapter<Tx>) => batchInbox(adapter, (tx, events) => events.map(() => tx.save()));

// Routes
route({ Paid: ({ payload }) => payload.cents }, { schemas, unknown: ({ id }) => id });
route({ Paid: { schema: schemas.Paid, handle: ({ payload }) => payload.cents } }, { unknown: 'fail' });
inbox(
  pool,
  routeEffect({ Paid: (tx, { payload }) => tx.query('', [payload.cents]) }, { schemas, unknown: 'fail' }),
);
// @ts-expect-error A type of the map has no route.
route({}, { schemas, unknown: 'fail' });
// @ts-expect-error A pool's transaction has no such method.
inbox(pool, routeEffect({ Paid: (tx: Tx) => tx.save() }, { unknown: 'fail' }));

// Prisma 8
declare const tx: {
  readonly raw: {
    sql(parts: TemplateStringsArray, ...values: unknown[]): { affectedCount(): { build(): { sql: string } } };
  };
  query(plan: { sql: string }): Promise<unknown>;
};
prismaExecutor(tx, 'postgres') satisfies Executor;
// @ts-expect-error Prisma 8 is supported only on Postgres.
prismaExecutor(tx, 'mysql');
