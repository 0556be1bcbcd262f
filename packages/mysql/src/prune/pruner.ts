import {
  remedyOf,
  type HeldBack,
  type Offset,
  type OldPartition,
  type OutboxEvent,
  type OutboxPruner,
  type Position,
  type PrunerRequest,
  type RegisteredPipeline,
  type Relation,
  type RemedyLike,
  type RowErasure,
  type ServerLoad,
  type SourceIdentity,
} from '@strandline/core';
import { pause } from '@strandline/core/timing';
import {
  combinePruning,
  findErasure,
  listTables,
  mapsOtherTables,
  SqlPruner,
  type ErasableTable,
  type PrunableTable,
  type PrunedTable,
} from '@strandline/source-kit';
import type { MysqlClient } from '@strandline/sql';
import { LogFiles } from '../catalog/log-files.js';
import { inspectServer, type ServerFacts } from '../catalog/server.js';
import { anchorOf, findSourceTables, tablesOf, type SourceTables } from '../catalog/source-tables.js';
import type { MysqlConfig } from '../config/config.js';
import { MysqlSourceError } from '../config/errors.js';
import { derivedServerId, randomServerId, type Connector } from '../connection/connection.js';
import { LongQueries } from '../connection/long-queries.js';
import { checkContinuity } from '../continuity/continuity.js';
import { UNREAD_FILES } from '../continuity/untraced.js';
import { resumePoint } from '../continuity/resume-point.js';
import { formatPoint, parseLogPosition, type LogPoint } from '../position/position.js';
import { creationTimeOf } from '../protocol/file-creation.js';
import { fileOf, isUnrelated, notSettled, relationOf, type OutboxLocation } from './held-back.js';
import { LoadMonitor } from './load.js';
import { logEnd } from './log-end.js';
import { checkDeletePrivilege, prunedTable, tryLock } from './pruned-table.js';

/** Waits at most a second for a row or table lock. */
const SESSION = ['set session innodb_lock_wait_timeout = 1', 'set session lock_wait_timeout = 1'] as const;

/** Opens a dedicated connection. Returns null if other sessions are pruning all of the tables. */
export async function openPruner(
  connector: Connector,
  config: MysqlConfig,
  request: PrunerRequest,
): Promise<OutboxPruner | null> {
  const sql = await connector.connect();
  try {
    const facts = await inspectServer(connector, sql, config.metadata);
    const tables = await findSourceTables(sql, config);
    const all = tablesOf(tables, config);
    if (!request.dryRun) for (const statement of SESSION) await sql.run(statement);
    const queries = new LongQueries(connector, sql, config.silenceTimeout);
    const pruned: (PrunedTable & ErasableTable)[] = [];
    for (const mapped of all) {
      if (!request.dryRun) await checkDeletePrivilege(sql, mapped.table);
      if (request.dryRun || (await tryLock(sql, mapped.table)))
        pruned.push(await prunedTable({ sql, queries }, mapped, config, request));
    }
    if (pruned.length === 0 && all.length > 0) {
      sql.destroy();
      return null;
    }
    return new MysqlPruner({
      sql,
      connector,
      config,
      request,
      facts,
      tables,
      labels: pruned.map(({ label }) => label),
      ...combinePruning(pruned),
      erasable: pruned,
      load: new LoadMonitor(sql, request.replicas, config, request.signal),
    });
  } catch (error) {
    sql.destroy();
    throw error;
  }
}

interface PrunerOptions extends PrunableTable {
  readonly sql: MysqlClient;
  readonly connector: Connector;
  readonly config: MysqlConfig;
  readonly request: PrunerRequest;
  readonly facts: ServerFacts;
  readonly tables: SourceTables;
  readonly labels: readonly string[];
  readonly erasable: readonly ErasableTable[];
  readonly load: LoadMonitor;
}

class MysqlPruner extends SqlPruner implements OutboxPruner {
  readonly outbox: string;
  readonly #options: PrunerOptions;
  readonly #identity: OutboxLocation;
  /** Caches the creation times of binlog files by name. They are valid until the binlog is reset. */
  readonly #begun = new Map<string, number>();
  readonly #close = (): void => {
    this.#options.load.close();
    this.#options.sql.destroy();
  };

  constructor(options: PrunerOptions) {
    super(options);
    const { facts, tables, labels, request } = options;
    this.#options = options;
    this.outbox = listTables(labels);
    this.#identity = {
      flavour: facts.flavour,
      server: facts.server,
      table: anchorOf(tables).label,
      others: labels,
      gtids: facts.gtids,
    };
    request.signal.addEventListener('abort', this.#close, { once: true });
  }

  relationOf(identity: SourceIdentity): Relation {
    return relationOf(identity, this.#identity);
  }

  isAccountedFor(_pipeline: string, keyMapping: string | null): Promise<boolean> {
    return Promise.resolve(keyMapping !== null && mapsOtherTables(keyMapping, this.#options.labels));
  }

  async end(): Promise<Position> {
    const { sql, facts } = this.#options;
    return formatPoint(facts.server, await logEnd(sql, facts));
  }

  async heldBack(
    end: Position,
    pipelines: readonly RegisteredPipeline[],
    named: readonly string[],
  ): Promise<readonly HeldBack[]> {
    const { sql, facts } = this.#options;
    const wanted = parseLogPosition(end);
    const now = await logEnd(sql, facts);
    const heldBack: HeldBack[] = [];
    for (const { pipeline, offset } of pipelines) {
      const relation = this.relationOf(offset.identity);
      if (relation === 'other' || wanted === null) continue;
      const why =
        relation === 'unknown'
          ? 'its offset does not name its table'
          : await this.#whyHeld(wanted, offset, now, named.includes(pipeline));
      if (why === null) continue;
      const { remedy, ...commands } = remedyOf(why);
      heldBack.push({ who: `pipeline ${pipeline}`, at: offset.watermark, why: remedy, ...commands });
    }
    return heldBack;
  }

  override async partitions(): Promise<readonly OldPartition[]> {
    // Pruning a partition alters the table, and a binlog without column names cannot be decoded across that change.
    if (this.#options.config.metadata === 'minimal') return [];
    return super.partitions();
  }

  erasure(isWanted: (row: OutboxEvent) => boolean): Promise<RowErasure> {
    const { erasable, rows, request } = this.#options;
    // Commit times are whole seconds, so the present one must end before any commit counts as later.
    return findErasure(erasable, isWanted, async () => {
      const now = await rows.now();
      await pause(1_000 - (now % 1_000), request.signal);
      return now - (now % 1_000) + 999;
    });
  }

  load(): Promise<ServerLoad> {
    return this.#options.load.measure();
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#options.request.signal.removeEventListener('abort', this.#close);
    this.#close();
    return Promise.resolve();
  }

  async #whyHeld(end: LogPoint, saved: Offset, now: LogPoint, named: boolean): Promise<RemedyLike | null> {
    try {
      const { watermark } = await resumePoint(this.#options, saved);
      return await this.#notSettled(end, { ...saved, watermark }, now, named);
    } catch (error) {
      if (error instanceof MysqlSourceError && (!error.transient || error.code === 'MYSQL_POSITION_AHEAD'))
        return { ...remedyOf(error), remedy: `${error.code}: ${error.message}` };
      throw error;
    }
  }

  async #notSettled(
    end: LogPoint,
    offset: Offset,
    now: LogPoint,
    named: boolean,
  ): Promise<RemedyLike | null> {
    const why = notSettled(end, offset, this.#identity, now, named);
    if (why !== null) {
      this.#begun.clear();
      return why;
    }
    // A binlog reset reuses file names and offsets, so the file's creation time is compared too.
    const saved = fileOf(offset.watermark, this.#identity.server);
    if (saved === null || (await this.#creationTimeOf(saved.file)) === saved.begun)
      return this.#gapAfter(offset, now);
    return `its offset is in ${saved.file}, which this server no longer has`;
  }

  /** An offset at the end of the log proves nothing if rows of the table can be missing from that log. */
  async #gapAfter({ watermark }: Offset, now: LogPoint): Promise<string | null> {
    const { sql, tables, facts } = this.#options;
    const position = parseLogPosition(watermark);
    if (position === null || isUnrelated(position, this.#identity, now)) return null;
    const continuity = await checkContinuity({ sql, ...tables, position });
    if (continuity.doubts.some(({ name }) => name === UNREAD_FILES))
      return 'its offset precedes binlog files that it cannot read';
    return continuity.facts.gtids === facts.gtids ? null : 'gtid_mode has changed since pruning began';
  }

  async #creationTimeOf(file: string): Promise<number | null> {
    const known = this.#begun.get(file);
    if (known !== undefined) return known;
    const { sql, facts, config, request } = this.#options;
    if ((await LogFiles.read(sql, facts.server)).sizeOf(file) === null) return null;
    const serverId = randomServerId(derivedServerId(request.pipeline));
    const begun = await creationTimeOf({ serverId, config }, sql, file);
    this.#begun.set(file, begun);
    return begun;
  }
}
