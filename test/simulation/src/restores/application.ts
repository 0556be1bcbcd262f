import {
  callRecordOf,
  PermanentError,
  setInboxAccess,
  type HandlerContext,
  type InboxAnswer,
  type OutboxEvent,
} from '@strandline/core';
import { parsePipelineOptions, pipelineOf } from '@strandline/pipeline/parsed';
import { LONG_RETENTION } from '../projections/application.js';
import type { Instance } from '../projections/supervisor.js';
import type { Row } from '../recovery/database.js';
import { rowNumberOf } from '../recovery/events.js';
import { nameOf, PIPELINE } from '../recovery/oracle.js';
import { RecoverySource } from '../recovery/source.js';
import type { World } from '../recovery/world.js';
import type { InboxTable } from './inbox-table.js';

/** A process whose handler behaves as the inbox of `@strandline/handlers` does. */
export function define(world: World, role: string, table: InboxTable, keep: number): Instance {
  const { setup } = world.scenario;
  const process = world.newProcess(role);
  const store = world.store.store({ state: setup.stateTables });
  const rowOf = (event: OutboxEvent): Row => {
    const row = world.rows[rowNumberOf(event)];
    if (row === undefined) throw new RangeError(`no row has the type ${String(event.type)}`);
    return row;
  };
  const handle = async (event: OutboxEvent, ctx: HandlerContext): Promise<void> => {
    const row = rowOf(event);
    await process.wait(process.between(0, setup.slowest));
    if (ctx.replay && callRecordOf(ctx)?.usesLiveRecords !== true)
      world.oracle.broken('a replay does not use the live records', nameOf(row));
    if (table.isRecorded(row)) return;
    if (row.fate === 'flaky' && row.n >= world.healedBelow)
      throw new PermanentError('The simulated effect has failed.');
    world.say(() => `${process.name} APPLIES ${nameOf(row)}`);
    table.apply(row, ctx.replay, world.clock.wall);
    if (!ctx.replay && ctx.settledBefore !== null) table.expire(Date.parse(ctx.settledBefore) - keep);
  };
  const answerFor = (event: OutboxEvent): InboxAnswer =>
    table.isRecorded(rowOf(event))
      ? { state: 'recorded' }
      : { state: 'missing', expiredUntil: table.mark, knowsId: false };
  setInboxAccess(handle, {
    coverage: () => Promise.resolve('all'),
    lookUp: (_, events) => process.wait().then(() => events.map(answerFor)),
    async suspendExpiry({ until }) {
      await process.wait();
      table.isSuspended = until !== null;
    },
  });
  const pipeline = pipelineOf(
    parsePipelineOptions({
      name: PIPELINE,
      source: new RecoverySource(world, process),
      offsets: process.remote({ code: 'OFFSETS_UNAVAILABLE', failing: () => 0 }, () => world.offsets.store),
      deadLetters: process.remote({ code: 'LETTERS_UNAVAILABLE', failing: () => 0 }, () => store),
      history: { retention: LONG_RETENTION, payloads: setup.payloads },
      handle,
      // Groups of two keys.
      concurrency: 2,
      onFailure: 'park',
      breaker: false,
      parking: { poll: 250, schedule: null },
      drainTimeout: 500,
      log: world.loggerOf(process),
    }),
  );
  return { process, pipeline };
}
