import { setTimeout as sleep } from 'node:timers/promises';
import {
  operationOf,
  OwnershipLostError,
  SOURCE_SERVER,
  StrandlineError,
  warning,
  type IdentifiedDatabase,
  type DiagnosisRequest,
  type Finding,
  type IdentityMismatch,
  type IdentityRequest,
  type KeyCollation,
  type LogReader,
  type LogReaderRequest,
  type LogRecovery,
  type LogState,
  type OpenRequest,
  type OutboxPruner,
  type OutboxReader,
  type PrunerRequest,
  type ResourcesRequest,
  type Source,
  type SourceResources,
  type SourceStream,
} from '@strandline/core';
import {
  asOperation,
  DryRunEnd,
  dryStart,
  listTables,
  mappingsOf,
  SqlOutboxReader,
  START_OVER_DELAY,
  StartOverError,
  type StartRequest,
} from '@strandline/source-kit';
import { balancedAddress, mysqlErrorKind, ServerChange, type MysqlClient, type View } from '@strandline/sql';
import { keyCollation } from './catalog/key-collation.js';
import { inspectServer, readFacts, type ServerFacts, timeWarningOf } from './catalog/server.js';
import { anchorOf, findSourceTables, ownerServerId, tablesOf } from './catalog/source-tables.js';
import type { MysqlConfig } from './config/config.js';
import { MysqlSourceError } from './config/errors.js';
import { isTransient, statementError, timeLimitError } from './connection/connect-errors.js';
import { createConnector, randomServerId, withSession, type Connector } from './connection/connection.js';
import { lockHolder, lockName, OwnershipLock } from './connection/lock.js';
import { identifyDatabase, readRunningServer } from './continuity/environment.js';
import { identityOf } from './continuity/identity.js';
import { compareIdentity, refuseOtherPipeline } from './continuity/whose-offset.js';
import { readLogState } from './continuity/log-state.js';
import { markAt } from './continuity/read-mark.js';
import { streamError } from './continuity/stream-errors.js';
import { diagnose } from './diagnose/index.js';
import { PositionOrder } from './position/position-order.js';
import type { LiveLogOptions } from './protocol/live-log-options.js';
import { createPending } from './protocol/pending.js';
import { checkColumns } from './protocol/row-mapper.js';
import { openPruner } from './prune/pruner.js';
import { MysqlLogReader } from './reader/log-reader.js';
import { findResources } from './resources.js';
import { creationTimeOf } from './protocol/file-creation.js';
import { pinConnector } from './stream/pinned-connector.js';
import { ReadTracker } from './stream/read-tracker.js';
import { startingPoint } from './stream/starting-point.js';
import { MysqlStream } from './stream/stream.js';
import { connectOutbox } from './table/connect-outbox.js';
import { queryError } from './table/outbox-session.js';
import { gapOf, restartLog, takeRepairLock } from './table/recovery.js';
import { isUnproven, relate, type CurrentServer } from './continuity/lineage.js';
import { ACCOUNT, readAccount, withAccount } from './connection/account.js';

/** Warnings name other tables, whose number has no limit. */
const REMEMBERED_WARNINGS = 1_000;

/** How often in a row an open may reach two servers. A balancer that counts connections may show only while several are open. */
const MAX_SERVER_CHANGES = 8;

class ServerChangedError extends StartOverError {}

/** Opening takes the lock, loads the offset, checks continuity, starts the dump and claims the offset, in that order. */
export class MysqlSource implements Source {
  readonly name = 'mysql';
  readonly #config: MysqlConfig;
  /** The last attempt to open has reached more than one server. */
  #mayBeBalanced = false;
  /** The server that was last opened, or waited on. */
  #server: string | undefined;
  readonly #onCollation: (collation: KeyCollation | null) => void;

  constructor(config: MysqlConfig, onCollation: (collation: KeyCollation | null) => void = () => undefined) {
    this.#onCollation = onCollation;
    this.#config = config;
  }

  /** `firstStart` applies only once. */
  repeatsSnapshot(): Promise<boolean> {
    return Promise.resolve(this.#config.start === 'snapshot');
  }

  open(open: OpenRequest): Promise<SourceStream> {
    return asOperation(open, (operation) => this.#openOnOneServer(open, operation));
  }

  async #openOnOneServer(open: OpenRequest, operation: AbortSignal): Promise<SourceStream> {
    const connector = createConnector(this.#config.connection, this.#config, open.signal, operation);
    const { connections } = this.#config.connection;
    const view = connections.viewOf(operation);
    let changes = 0;
    const standby: OpenRequest['standby'] = (owner) => {
      changes = 0;
      open.standby(owner);
    };
    for (;;) {
      // An open that happens to stay on one server would go on to compare the tables of several.
      this.#mayBeBalanced &&= changes === MAX_SERVER_CHANGES || (await connections.isBalanced(open.signal));
      if (this.#mayBeBalanced) throw balanced(connector.target);
      try {
        return await this.#open(connector, { ...open, standby }, view);
      } catch (error) {
        await this.#config.connection.killed();
        if (open.signal.aborted) throw explain(error, connector);
        if (!(error instanceof StartOverError))
          throw await this.#unlessBalanced(
            await withAccount(explain(error, connector), connector),
            open.signal,
          );
        this.#mayBeBalanced = error instanceof ServerChangedError;
        if (this.#mayBeBalanced) changes += 1;
        await sleep(START_OVER_DELAY, undefined, { signal: open.signal });
        view?.unpin();
      }
    }
  }

  /** A gap, or the pipeline's wish to check a new server, leads to a repair. That must not compare one server and continue on another. */
  async #unlessBalanced(error: unknown, signal: AbortSignal): Promise<unknown> {
    const { connections, address } = this.#config.connection;
    const isFinal = error instanceof StrandlineError && !error.transient;
    const mayRepair = isFinal && (!(error instanceof MysqlSourceError) || gapOf(error) !== null);
    this.#mayBeBalanced = mayRepair && (await connections.isBalanced(signal));
    return this.#mayBeBalanced ? balanced(address) : error;
  }

  reader(request: LogReaderRequest): Promise<LogReader> {
    return this.#asObserver(request, async (connector) => {
      const live = await this.#prepare(connector, request);
      // Whoever reads from a time or from the oldest binlog continues no position that a drop could have outdated.
      const { from } = request;
      const config =
        typeof from === 'object' && 'after' in from
          ? live.config
          : { ...live.config, stopsAtDrop: undefined };
      const caution = typeof from === 'object' && 'time' in from ? timeWarningOf(live.facts) : undefined;
      if (caution !== undefined) request.log.warn({}, caution);
      const ownLive = { ...live, config, serverId: randomServerId(live.serverId) };
      return MysqlLogReader.open(ownLive, identityOf(live.facts, live), request);
    });
  }

  inspect(request: Pick<LogReaderRequest, 'pipeline' | 'signal'>): Promise<LogState> {
    return this.#inSession(request, async (sql, connector) => {
      const facts = await inspectServer(connector, sql, this.#config.metadata);
      const identity = identityOf(facts, await findSourceTables(sql, this.#config));
      const isOwned = (await lockHolder(sql, lockName(identity.table, request.pipeline))) !== null;
      // `stamp` is called after this session has been released.
      const later = (file: string): Promise<number | null> =>
        withSession(connector, async (other) =>
          other.session.server === sql.session.server
            ? this.#current(other, facts).creationTimeOf(file)
            : null,
        );
      const server = { sql, facts, creationTimeOf: later };
      const timeWarning = timeWarningOf(facts);
      return {
        ...(await readLogState(server, identity)),
        isOwned,
        ...(timeWarning !== undefined && { timeWarning }),
      };
    });
  }

  resources(request: ResourcesRequest): Promise<SourceResources> {
    return this.#asObserver(request, (connector) => findResources(connector, this.#config.outbox, request));
  }

  compareIdentity(request: IdentityRequest): Promise<IdentityMismatch | null> {
    if (!request.connect) return compareIdentity(null, this.#config, request.saved);
    return this.#inSession(request, (sql) => compareIdentity(sql, this.#config, request.saved));
  }

  identify(request: Pick<LogReaderRequest, 'signal'>): Promise<IdentifiedDatabase> {
    return identifyDatabase(this.#config, (operation) => this.#inSession(request, operation));
  }

  diagnose(request: DiagnosisRequest): Promise<readonly Finding[]> {
    if (request.start?.isOnly === true)
      return dryStart(request, (open) => this.#dryOpen(open)).then(() => []);
    return this.#inSession(request, (sql, connector) =>
      diagnose(sql, { ...request, config: this.#config, connector }, () =>
        dryStart(request, (open) => this.#dryOpen(open)),
      ),
    );
  }

  pruner(request: PrunerRequest): Promise<OutboxPruner | null> {
    return this.#asObserver(request, (connector) => openPruner(connector, this.#config, request));
  }

  outbox(request: Pick<LogReaderRequest, 'signal' | 'log'>): Promise<OutboxReader> {
    const names = mappingsOf(this.#config).map(({ table }) => table);
    const refusal = (refused: Error): Error => queryError(refused, names.join(', '));
    const open = (connector: Connector): Promise<OutboxReader> =>
      SqlOutboxReader.open({
        connect: (boundaries) => connectOutbox(connector, this.#config, boundaries, request.log),
        explain: (error) => withAccount(explain(error, connector, refusal), connector),
        signal: request.signal,
      });
    return this.#asObserver(request, open, refusal);
  }

  recovery(request: Pick<LogReaderRequest, 'pipeline' | 'signal' | 'log'>): Promise<LogRecovery> {
    const config = this.#config;
    const restart: LogRecovery['restart'] = () =>
      this.#asObserver(request, async (connector) =>
        restartLog(await this.#prepare(connector, request), request.signal),
      );
    const ask = <T>(question: (server: CurrentServer) => Promise<T>): Promise<T> =>
      this.#inSession(request, async (sql) => question(this.#current(sql, await readFacts(sql))));
    const lock: LogRecovery['lock'] = () =>
      this.#asObserver(request, (connector) => takeRepairLock(connector, config, request));
    return Promise.resolve({
      gapOf,
      relate: (saved) => ask((server) => relate(server, saved)),
      isUnproven: (saved) => ask((server) => isUnproven(server, saved)),
      lock,
      restart,
    });
  }

  #current(sql: MysqlClient, facts: ServerFacts): Required<CurrentServer> {
    // A dump under the owner's server id would evict the owner's.
    const live = { config: this.#config, serverId: randomServerId(this.#config.serverId ?? 0) };
    return { sql, facts, creationTimeOf: (file) => creationTimeOf(live, sql, file) };
  }

  /** Runs an operation beside the owner, and gives its failure a code and a remedy unless the caller has aborted. */
  async #asObserver<T>(
    request: Pick<OpenRequest, 'signal'>,
    operation: (connector: Connector) => Promise<T>,
    refusal?: (refused: Error) => Error,
  ): Promise<T> {
    const { signal } = request;
    const connector = createConnector(this.#config.connection, this.#config, signal, operationOf(request));
    try {
      return await operation(connector);
    } catch (error) {
      throw signal.aborted ? error : await withAccount(explain(error, connector, refusal), connector);
    }
  }

  /** `#asObserver` with a borrowed session. */
  #inSession<T>(
    request: Pick<OpenRequest, 'signal'>,
    operation: (sql: MysqlClient, connector: Connector) => Promise<T>,
  ): Promise<T> {
    return this.#asObserver(request, (connector) =>
      withSession(connector, (sql) => operation(sql, connector)),
    );
  }

  /** The steps of `#open`, without the lock. A dump under the owner's server id would evict the owner's. */
  async #dryOpen(open: StartRequest): Promise<void> {
    const connector = createConnector(this.#config.connection, this.#config, open.signal);
    try {
      const live = await this.#prepare(connector, open);
      await withSession(connector, (sql) =>
        startingPoint(
          { ...live, serverId: randomServerId(live.serverId) },
          identityOf(live.facts, live),
          this.#current(sql, live.facts),
          open,
        ),
      );
    } catch (error) {
      throw error instanceof DryRunEnd ? error : await withAccount(explain(error, connector), connector);
    }
  }

  async #open(anyServer: Connector, open: OpenRequest, view: View | undefined): Promise<SourceStream> {
    const config = this.#config;
    let ownership: OwnershipLock | null = null;
    try {
      const first = await this.#prepare(anyServer, open);
      this.#server = first.facts.server;
      const connector = pinConnector(anyServer, first.reached, (error) => ownership?.forfeit(error));
      // Such configs share one lock for each database and name, so another pipeline would stand by instead of failing.
      if (config.outbox === null)
        await refuseOtherPipeline(connector, await open.load(), identityOf(first.facts, first));
      const standby = { waited: false };
      ownership = await OwnershipLock.take(
        connector,
        config.silenceTimeout,
        anchorOf(first).label,
        open.pipeline,
        config.standby,
        (owner) => {
          standby.waited = true;
          open.standby(owner);
        },
        open.signal,
      );
      // A standby may have waited for months: the address, the server's settings and the table may have changed.
      if (standby.waited) view?.unpin();
      const rollbacks = { last: null };
      const live = {
        ...(standby.waited ? await this.#prepare(connector, open) : first),
        connector,
        rollbacks,
      };
      const identity = identityOf(live.facts, live);
      // A standby that was suspended can find the lock granted and already expired. Its dump would evict the new owner's.
      if (standby.waited) await ownership.confirm();
      const { lost } = ownership;
      const server = this.#current(ownership.session, live.facts);
      const start = await startingPoint(live, identity, server, {
        ...open,
        claim: (seed) => {
          // A claim now would raise the epoch above that of the lock's new holder.
          if (lost.aborted) throw new StartOverError('the lock was lost meanwhile', { cause: lost.reason });
          return open.claim(seed, {
            relate: (saved) => relate(server, saved),
            isUnproven: (saved) => isUnproven(server, saved),
            ...{ [SOURCE_SERVER]: (): Promise<string> => readRunningServer(server.sql) },
          });
        },
      });
      const mark = start.mark ?? markAt(start.from);
      connector.leaveView();
      return new MysqlStream({
        live,
        identity: { ...identity, ...start.identity },
        offset: start.offset,
        tracker: new ReadTracker(
          new PositionOrder(live.facts.flavour),
          mark,
          start.offset.identity,
          rollbacks,
        ),
        from: start.from,
        ownership,
        snapshot: start.snapshot,
        connected: start.connected,
      });
    } catch (error) {
      ownership?.release();
      const hasChanged = error instanceof MysqlSourceError && error.cause instanceof ServerChange;
      if (!(error instanceof OwnershipLostError) && !hasChanged) throw error;
      open.log.warn({ reason: error.message }, 'the server changed while opening; starting over');
      throw new ServerChangedError('the server changed meanwhile', { cause: error });
    }
  }

  async #prepare(
    connector: Connector,
    {
      pipeline,
      log,
      onDoubt,
      passesDrops,
    }: Pick<LogReaderRequest, 'pipeline' | 'log' | 'onDoubt' | 'passesDrops'>,
  ): Promise<Omit<LiveLogOptions, 'start'> & { readonly reached: string }> {
    const config = passesDrops === true ? { ...this.#config, stopsAtDrop: undefined } : this.#config;
    const { reached, facts, tables, account } = await withSession(connector, async (sql) => ({
      reached: sql.session.server,
      facts: await inspectServer(connector, sql, config.metadata, this.#server),
      tables: await findSourceTables(sql, config),
      account: await readAccount(sql),
    }));
    const { label } = anchorOf(tables);
    this.#onCollation(keyCollation(tablesOf(tables, config)));
    for (const mapped of tablesOf({ ...tables, outboxes: null }, config))
      checkColumns(mapped, config.nullKey);
    const unindexed = tablesOf(tables, config).filter(({ table }) => table.indexedId === undefined);
    if (!facts.gtids && unindexed.length > 0 && config.visibility === 'committed') {
      log.warn(
        {
          table: listTables(unindexed.map(({ table }) => table.label)),
          ...warning('MYSQL_GTID_MODE', 'Enable GTIDs, or index the id column.'),
        },
        'an event may reach the handler before its row is visible: enable GTIDs or index the id column',
      );
    }
    const warned = new Set<string>();
    const named = (remedy: string): string => remedy.replaceAll(ACCOUNT, () => account);
    return {
      reached,
      connector,
      config,
      facts,
      ...tables,
      serverId: ownerServerId(config, facts, tables, pipeline),
      pending: createPending(),
      log,
      warnOnce: (message, fields = {}) => {
        if (warned.has(message)) return;
        const completed = fields.remedy !== undefined && { remedy: named(fields.remedy) };
        log.warn({ table: label, ...fields, ...completed }, message);
        if (warned.size >= REMEMBERED_WARNINGS) warned.clear();
        warned.add(message);
      },
      onDoubt: ({ remedy, ...doubt }) => {
        onDoubt?.({ ...doubt, remedy: typeof remedy === 'string' ? named(remedy) : remedy });
      },
    };
  }
}

/** Each server has a lock of its own, so choosing one of them would let two processes own the pipeline. */
function balanced(target: string): Error {
  const { problem, remedy } = balancedAddress(target);
  return new MysqlSourceError('MYSQL_BALANCED', `Cannot open the binlog: ${problem}.`, remedy, {
    transient: true,
  });
}

function explain(
  error: unknown,
  connector: Connector,
  refusal = (refused: Error): Error => streamError(refused, ''),
): unknown {
  if (error instanceof StrandlineError || !(error instanceof Error)) return error;
  if (mysqlErrorKind(error) === 'time-limit') return timeLimitError(error);
  return isTransient(error) ? statementError(error, connector.target) : refusal(error);
}
