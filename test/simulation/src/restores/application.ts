import {
  callRecordOf,
  PermanentError,
  setInboxAccess,
  StrandlineError,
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
import type { RestoreScenario } from './scenario.js';

interface Behaviour extends Pick<RestoreScenario, 'keep' | 'checks'> {
  readonly beforeEffect: (row: Row) => void;
}

/** A process whose handler behaves as the inbox of `@strandline/handlers` does. */
export function define(
  world: World,
  role: string,
  table: InboxTable,
  { keep, checks, beforeEffect }: Behaviour,
): Instance {
  const { setup } = world.scenario;
  const process = world.newProcess(role);
  const store = world.store.store({ state: setup.stateTables });
  const rowOf = (event: OutboxEvent): Row => {
    const row = world.rows[rowNumberOf(event)];
    if (row === undefined) throw new RangeError(`no row has the type ${String(event.type)}`);
    return row;
  };
  /** Begins a transaction. Returns the function that gives the pipeline its witness. */
  const witnessed = (event: OutboxEvent, ctx: HandlerContext): ((kind: 'applied' | 'found') => void) => {
    const witnesses = callRecordOf(ctx)?.witnesses;
    if (!checks || witnesses === undefined) return () => undefined;
    const [inbox, now] = [String(table.id), world.clock.wall];
    const due = witnesses.due([event]);
    const own = due.witnesses.filter((one) => one.inbox === inbox);
    const lost = own.filter(
      ({ digest, at }) =>
        at > (table.mark ?? 0) &&
        !world.rows.some((row) => String(row.n) === digest && table.isRecorded(row)),
    );
    if (lost.length > 0)
      throw new StrandlineError(
        'INBOX_EFFECTS_LOST',
        `It lacks ${lost.map(({ digest }) => digest).join()}.`,
        'Replay.',
      );
    return (kind) => {
      const at = kind === 'found' ? Date.parse(event.transaction.commitTime) : now;
      const witness = { inbox, home: '', digest: String(rowOf(event).n), at, since: 0, kind };
      witnesses.add(witness, { key: due.key, witnesses: own });
    };
  };
  const handle = async (event: OutboxEvent, ctx: HandlerContext): Promise<void> => {
    const row = rowOf(event);
    await process.wait(process.between(0, setup.slowest));
    if (ctx.replay && callRecordOf(ctx)?.usesLiveRecords !== true)
      world.oracle.broken('a replay does not use the live records', nameOf(row));
    const committed = witnessed(event, ctx);
    if (table.isRecorded(row)) {
      committed('found');
      return;
    }
    if (checks) {
      const { restores } = table;
      await process.wait(process.between(0, setup.slowest));
      if (table.restores !== restores) throw new Error('The simulated connection is lost.');
      // A former owner or a replay has come first.
      if (table.isRecorded(row)) return handle(event, ctx);
      beforeEffect(row);
    }
    if (row.fate === 'flaky' && row.n >= world.healedBelow)
      throw new PermanentError('The simulated effect has failed.');
    world.say(() => `${process.name} APPLIES ${nameOf(row)}`);
    table.apply(row, ctx.replay, world.clock.wall);
    // The answers to concurrent commits arrive in any order.
    if (checks) await process.wait(process.between(0, setup.slowest));
    committed('applied');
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
