// Compiles against 0.5.0, and so must compile against every later release. It is never run.
import { prismaExecutor } from '@strandline/outbox';
import type { PoolConnection } from 'mysql2/promise';
import { batchInbox, inbox, routeEffect } from 'strandline';
import { z } from 'zod';

declare const untyped: any;
declare function traced<Args extends unknown[], Result>(call: (...args: Args) => Result): typeof call;
interface Tx {
  save(): void;
}
const schemas = { Paid: z.object({ cents: z.number() }) };
const unknown = 'fail';

inbox(untyped, routeEffect({ Paid: (tx: Tx) => tx.save() }, { unknown }));
inbox(untyped, routeEffect({ Paid: (tx: Tx) => tx.save() }, { schemas, unknown }));
inbox(untyped, routeEffect({ Paid: { schema: schemas.Paid, handle: (tx: Tx) => tx.save() } }, { unknown }));
inbox(untyped, routeEffect({ Paid: (tx: PoolConnection) => tx.execute('') }, { unknown }));
inbox(untyped, traced(routeEffect({ Paid: (tx: Tx) => tx.save() }, { unknown })));
batchInbox(untyped, routeEffect({ Paid: (tx: Tx) => tx.save() }, { unknown }));

((tx, dialect) => prismaExecutor(tx, dialect)) satisfies typeof prismaExecutor;
((...args) => prismaExecutor(...args)) satisfies typeof prismaExecutor;
