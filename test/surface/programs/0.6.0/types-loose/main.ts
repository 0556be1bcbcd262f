// Compiles against 0.6.0, and so must compile against every later release. It is never run.
import { insertEvent, type Executor, type NewEvent } from '@strandline/outbox';
import type { PoolClient } from 'pg';
import { definePipeline, inbox, routeEffect, setup } from 'strandline';
import { testPipeline } from 'strandline/testing';

declare const untyped: any;
declare const executor: Executor;
declare const event: NewEvent;
const sharing = { shareTransactions: true };

definePipeline({ ...untyped, defaults: '0.6' }).stop();
setup(untyped, untyped).then(({ notes }) => notes.join());
testPipeline(untyped).then((running) => running.settled());
inbox(untyped, (tx) => tx.query<{ n: number }>(''), sharing);
inbox(untyped, (tx): PoolClient => tx, sharing);
inbox(untyped, routeEffect({ Paid: (tx) => tx.query<{ n: number }>('') }, { unknown: 'fail' }), sharing);
insertEvent(executor, event, { schemas: untyped });
event satisfies Parameters<typeof insertEvent>[1];
