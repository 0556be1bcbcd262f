import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  operationOf,
  SOURCE_SERVER,
  StrandlineError,
  warning,
  type IdentifiedDatabase,
  type DiagnosisRequest,
  type Finding,
  type IdentityMismatch,
  type IdentityRequest,
  type LogReader,
  type LogReaderRequest,
  type LogRecovery,
  type LogRelation,
  type LogState,
  type Offset,
  type OffsetSeed,
  type OpenRequest,
  type OutboxPruner,
  type OutboxReader,
  type PrunerRequest,
  type ResourcesRequest,
  type Source,
  type SourceDefaults,
  type SourceIdentity,
  type SourceResources,
  type SourceStream,
} from '@strandline/core';
import {
  asOperation,
  DryRunEnd,
  dryStart,
  endDryRun,
  HighestIds,
  isRenumbered,
  mappingsOf,
  SqlOutboxReader,
  START_OVER_DELAY,
  StartOverError,
  type StartRequest,
} from '@strandline/source-kit';
import { codeOf } from '@strandline/sql';
import { isTransient, statementError } from './connection/connect-errors.js';
import { serverNameOf, type PostgresConfig } from './config/config.js';
import { createConnector, withSession } from './connection/connection.js';
import { diagnose } from './diagnose/index.js';
import { inspectLog } from './diagnose/inspect.js';
import { LiveLog } from './stream/live-log.js';
import { createPending } from './stream/pending.js';
import { logPosition, readBound } from './position/position.js';
import { openPruner } from './prune/pruner.js';
import { findResources } from './resources.js';
import { beforeFork, hasMoved, rewound } from './stream/claimed-offset.js';
import { LogRelease } from './stream/log-release.js';
import { openLogReader } from './reader/open-reader.js';
import { openSession } from './continuity/session.js';
import { publicationNamed } from './catalog/publication.js';
import { findForeignHolder, isSlotInUse, waitForSlot } from './catalog/slot-owner.js';
import { inSnapshot, snapshotIdentityOf, SnapshotPhase } from './snapshot/snapshot-phase.js';
import { startingPoint, type StartingPoint } from './stream/starting-point.js';
import { PostgresStream } from './stream/stream.js';
import { explainStreamFailure } from './stream/stream-errors.js';
import { readSlot, slotAdvanced } from './catalog/slot.js';
import { refuseMissingStandby } from './catalog/settings.js';
import { compareIdentity } from './continuity/whose-offset.js';
import { explainRefusal } from './stream/refused-start.js';
import { readSupportedServer } from './catalog/server.js';
import { chooseSlot, identifyDatabase } from './continuity/environment.js';
import { checkContinuity } from './continuity/continuity.js';
import { findKeptSlot, UPGRADE_KEEPS_SLOTS_SINCE } from './continuity/kept-slot.js';
import { isFailoverUnproven, onNewSession, relateLog } from './continuity/relate.js';
import { connectOutbox } from './table/connect-outbox.js';
import { queryError } from './table/outbox-session.js';
import { dropSlot, gapOf, restartLog } from './table/recovery.js';
import { takeRepairLock } from './table/repair-lock.js';
import type { SessionRequest } from './continuity/session-request.js';
import { dropStatement } from './config/remedies.js';

/**
 * The Postgres source. Opening waits for the slot, loads the offset, checks continuity, starts replication and then
 * claims the offset.
 */
export class PostgresSource implements Source {
  readonly name = 'postgres';
  readonly #config: PostgresConfig;
  /** The version of the server that was last opened. */
  #version = 0;
  /** The slots that are known, by pipeline. `startFrom` also reads the log of another. */
  readonly #slots = new Map<string, string>();

  constructor(config: PostgresConfig) {
    this.#config = config;
  }

  /**
   * pg_upgrade keeps a slot only if no transaction of its database follows it. Retention deliberately keeps the slot
   * behind.
   */
  needsFinalRelease(): Promise<boolean> {
    return Promise.resolve(this.#version >= UPGRADE_KEEPS_SLOTS_SINCE && this.#config.retention === null);
  }

  /** A snapshot needs a new slot. The old one may hold events whose rows are gone, so it is not replaced. */
  async repeatsSnapshot(open: Pick<OpenRequest, 'pipeline' | 'signal' | 'log'>): Promise<boolean> {
    if (this.#config.start !== 'snapshot') return false;
    return this.#asObserver(open, async ({ connector, slot }) => {
      if ((await withSession(connector, (sql) => readSlot(sql, slot))) === null) return true;
      open.log.warn(
        {
          slot,
          ...warning(
            'PG_OFFSET_MISSING',
            `Before each start that needs them, drop the slot with ${dropStatement(slot)}.`,
          ),
        },
        "start: 'snapshot' does not deliver the existing rows again, because the slot exists.",
      );
      return false;
    });
  }

  open(open: StartRequest): Promise<SourceStream> {
    return asOperation(open, (operation) => this.#openWhenFree(open, operation));
  }

  async #openWhenFree(open: StartRequest, operation: AbortSignal): Promise<SourceStream> {
    const { slot } = await this.#asObserver(open, (named) => Promise.resolve(named));
    const request = { ...this.#sessionRequest(open, operation), slot, dryRun: open.dryRun === true };
    for (;;) {
      try {
        const stream = await this.#open(request, open);
        if (stream !== null) return stream;
        await waitForSlot({
          ...request,
          mode: request.dryRun ? 'wait' : this.#config.standby,
          pipeline: open.pipeline,
          standby: (owner) => {
            open.standby(owner);
          },
          signal: open.signal,
        });
        // The facts that were read before the wait are out of date.
        throw new StartOverError('the slot was released');
      } catch (error) {
        // 53400: a dry run decodes a copy of the slot, which a start does not need.
        if (request.dryRun && (error instanceof DryRunEnd || codeOf(error) === '53400')) throw error;
        const again = error instanceof StartOverError || isSlotInUse(error);
        if (open.signal.aborted || !again)
          throw await explainRefusal(await explainStreamFailure(error, request), request, open);
        await sleep(START_OVER_DELAY, undefined, { signal: open.signal });
        request.connector.connections.viewOf(operation)?.unpin();
      }
    }
  }

  identify(open: Pick<LogReaderRequest, 'pipeline' | 'signal' | 'log'>): Promise<IdentifiedDatabase> {
    return this.#asObserver(open, ({ connector }) =>
      withSession(connector, (sql) => identifyDatabase(connector, sql, this.#config)),
    );
  }

  async reader(open: LogReaderRequest): Promise<LogReader> {
    return this.#asObserver(open, (request) => openLogReader(request, open));
  }

  async inspect(open: Pick<LogReaderRequest, 'pipeline' | 'signal' | 'log'>): Promise<LogState> {
    return this.#asObserver(open, (request) => inspectLog(request, open.pipeline));
  }

  async resources(asked: ResourcesRequest): Promise<SourceResources> {
    return this.#asObserver(asked, (request) => findResources(request, asked));
  }

  async compareIdentity(asked: IdentityRequest): Promise<IdentityMismatch | null> {
    // Only the server can choose the slot.
    const slot = asked.connect ? undefined : asked.saved.identity['slot'];
    return this.#asObserver(asked, (request) => compareIdentity(request, asked), slot);
  }

  async diagnose(asked: DiagnosisRequest): Promise<readonly Finding[]> {
    if (asked.start?.isOnly === true) return dryStart(asked, (open) => this.open(open)).then(() => []);
    // The user's `create` applies, so objects that the first start would create may be missing.
    const check = (request: SessionRequest): Promise<readonly Finding[]> =>
      diagnose({ ...request, config: this.#config }, asked, () => dryStart(asked, (open) => this.open(open)));
    // The server is checked even while a store is down, and the checks explain a login that fails.
    const saved = (): Promise<SourceIdentity | null> => Promise.resolve(asked.offset?.identity ?? null);
    const request = this.#sessionRequest(asked);
    return this.#asObserver(
      asked,
      check,
      await this.#slotOf(request, asked.pipeline, saved).catch(() => request.slot),
    );
  }

  async pruner(asked: PrunerRequest): Promise<OutboxPruner | null> {
    return this.#asObserver(asked, (request) => openPruner(request, asked));
  }

  async outbox(open: Pick<LogReaderRequest, 'pipeline' | 'signal' | 'log'>): Promise<OutboxReader | null> {
    const names = mappingsOf(this.#config).map(({ table }) => table);
    if (names.length === 0) return null;
    return this.#asObserver(open, (request) =>
      SqlOutboxReader.open({
        connect: (boundaries, givesWay) => connectOutbox({ ...request, givesWay }, boundaries),
        explain: (error) => {
          if (error instanceof StrandlineError || !(error instanceof Error)) return error;
          if (isTransient(error)) return statementError(error, request.connector.target);
          return queryError(
            error,
            names.join(', '),
            this.#config.outboxes.length > 0,
            request.connector.role,
          );
        },
        signal: open.signal,
      }),
    );
  }

  sibling(open: Parameters<NonNullable<Source['sibling']>>[0]): Promise<Source> {
    const { slot = serverNameOf(open.pipeline), publication: oid = '0' } = open.identity;
    return this.#asObserver(open, async ({ connector }) => {
      const named = await withSession(connector, (sql) => publicationNamed(sql, oid));
      return new PostgresSource({ ...this.#config, slot, publication: named ?? serverNameOf(open.pipeline) });
    });
  }

  recovery(open: Pick<LogReaderRequest, 'pipeline' | 'signal' | 'log'>): Promise<LogRecovery> {
    // Restarting the log creates a slot, so the user's `create` applies.
    const restart: LogRecovery['restart'] = () =>
      this.#asObserver(open, (request) => restartLog({ ...request, config: this.#config }, open.signal));
    const undoRestart: LogRecovery['undoRestart'] = () =>
      this.#asObserver(open, (request) => dropSlot({ ...request, config: this.#config }, open.signal));
    const findKeptLog: LogRecovery['findKeptLog'] = (saved) =>
      this.#asObserver(open, (request) => findKeptSlot(request, saved, open.signal));
    const relate: LogRecovery['relate'] = (saved) =>
      this.#asObserver(open, (request) =>
        onNewSession(request, (server) => relateLog(server, request, saved, open.signal)),
      );
    const isUnproven: LogRecovery['isUnproven'] = (saved) =>
      this.#asObserver(open, (request) =>
        onNewSession(request, (server) => isFailoverUnproven(server, request, saved)),
      );
    const lock: LogRecovery['lock'] = () =>
      this.#asObserver(open, (request) => takeRepairLock(request, open.signal));
    return Promise.resolve({ gapOf, findKeptLog, relate, isUnproven, lock, restart, undoRestart });
  }

  /**
   * Runs an operation beside the owner, with `create: false` so that it creates no publication or slot.
   *
   * @param presumed stands in for a slot that has yet to be chosen
   */
  async #asObserver<T>(
    open: Pick<LogReaderRequest, 'pipeline' | 'signal' | 'log'>,
    operation: (request: SessionRequest) => Promise<T>,
    presumed?: string,
  ): Promise<T> {
    const request = this.#sessionRequest(open);
    open.signal.throwIfAborted();
    try {
      const { defaults, slot: named } = this.#config;
      const slot =
        defaults === undefined || named !== null
          ? request.slot
          : (presumed ?? (await this.#knownSlot(request, open.pipeline, defaults)));
      return await operation({ ...request, slot, config: { ...this.#config, create: false } });
    } catch (error) {
      throw open.signal.aborted ? open.signal.reason : await explainStreamFailure(error, request);
    }
  }

  async #knownSlot(request: SessionRequest, pipeline: string, defaults: SourceDefaults): Promise<string> {
    const slot =
      this.#slots.get(pipeline) ??
      (await this.#slotOf(request, pipeline, () => defaults.savedIdentity(pipeline)));
    this.#slots.set(pipeline, slot);
    return slot;
  }

  async #slotOf(
    { connector, slot }: SessionRequest,
    pipeline: string,
    saved: () => Promise<SourceIdentity | null>,
  ): Promise<string> {
    if (this.#config.defaults === undefined || this.#config.slot !== null) return slot;
    return withSession(connector, async (sql) =>
      chooseSlot(sql, await readSupportedServer(connector, sql), pipeline, saved),
    );
  }

  /** Null if another process has the slot. */
  async #open(request: SessionRequest, open: StartRequest): Promise<SourceStream | null> {
    const saved = await open.load();
    const session = await openSession(request, saved, saved && { saved, role: 'owner' });
    this.#version = session.server.version;
    let live: LiveLog | null = null;
    let start: StartingPoint | null = null;
    try {
      if (
        session.slot?.reader !== null &&
        (await findForeignHolder(session.sql, request.slot, request.connector, open.pipeline)) !== null
      ) {
        await request.connector.release(session.sql);
        return null;
      }
      start = await startingPoint(session, request, open);
      const { from, confirmed } = start;
      const access = { slot: request.slot, role: 'owner', signal: open.signal } as const;
      const continuity = await checkContinuity(session, request, from, access);
      const { lsn, gap } = continuity;
      if (gap !== null && (request.dryRun === true || (gap.isReset && open.isConfirmed !== true)))
        throw gap.error;
      if (confirmed > lsn)
        throw slotAdvanced({ ...session.slot, name: request.slot, confirmed }, logPosition(lsn, 0));
      await refuseMissingStandby(session.sql);
      endDryRun(request);
      const unfinished = start.offset !== null && inSnapshot(start.offset.watermark) ? start.offset : null;
      const renumbered = start.offset !== null && isRenumbered(from.identity, session.identity);
      // A completed range that ends in a table of a snapshot would never end if that table were dropped.
      const rewinds = renumbered || (unfinished !== null && session.outboxes !== null);
      const snapshot = unfinished && snapshotPhase(request, rewinds ? rewound(unfinished) : unfinished, open);
      await snapshot?.prepare(continuity.session, start.exportedSnapshot, open.signal);
      await start.release();
      const release = new LogRelease(request, confirmed);
      release.confirm(lsn);
      live = await LiveLog.start(continuity, {
        request,
        resume: { lsn, ordinal: 0 },
        confirmed,
        release,
        pending: createPending(),
      });
      // No events are read before the offset is claimed.
      live.pause();
      // A claim keeps the stored positions. While they lie beyond a fork, they must keep their old timeline too,
      // and likewise the tables whose rows they count.
      const forked = readBound(from.furthest ?? from.position) > continuity.mark.to;
      const identity =
        forked || renumbered
          ? from.identity
          : {
              ...live.checkpoint.identity,
              ...new HighestIds(from.identity).fields,
              ...(unfinished && snapshotIdentityOf(unfinished)),
            };
      const server = {
        relate: (earlier: OffsetSeed): Promise<LogRelation> =>
          relateLog(session, request, earlier, open.signal),
        isUnproven: (earlier: OffsetSeed): Promise<boolean> => isFailoverUnproven(session, request, earlier),
        [SOURCE_SERVER]: (): Promise<string> => Promise.resolve(session.server.startedAt),
      };
      const claimed = await open.claim({ identity, watermark: from.position }, server);
      if (hasMoved(claimed, start)) throw new StartOverError('the offset was moved meanwhile');
      const valid = forked ? beforeFork(claimed, continuity.mark.to) : claimed;
      const offset = rewinds ? rewound(valid) : valid;
      request.connector.leaveView();
      return new PostgresStream({
        request,
        pipeline: open.pipeline,
        load: () => open.load(),
        offset,
        live,
        snapshot,
        release,
        log: open.log,
      });
    } catch (error) {
      await start?.release();
      await live?.close();
      await request.connector.release(session.sql);
      throw error;
    }
  }

  #sessionRequest(
    open: Pick<LogReaderRequest, 'pipeline' | 'log' | 'onDoubt' | 'passesDrops'>,
    operation = operationOf(open),
  ): SessionRequest {
    const { slot, publication, connection, connectTimeout, silenceTimeout } = this.#config;
    const defaultName = serverNameOf(open.pipeline);
    return {
      config: this.#config,
      slot: slot ?? defaultName,
      publication: publication ?? defaultName,
      log: open.log,
      onDoubt: open.onDoubt,
      passesDrops: open.passesDrops,
      connector: createConnector(
        connection,
        {
          pipeline: open.pipeline,
          instance: randomUUID().slice(0, 8),
          connectTimeout,
          answerTimeout: silenceTimeout,
        },
        operation,
      ),
    };
  }
}

function snapshotPhase(request: SessionRequest, offset: Offset, open: OpenRequest): SnapshotPhase | null {
  const identity = snapshotIdentityOf(offset);
  return identity && new SnapshotPhase(request, offset, identity, open.checkOrder);
}
