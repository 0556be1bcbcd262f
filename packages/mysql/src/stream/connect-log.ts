import type { MysqlClient } from '@strandline/sql';
import { readGtidVariable } from '../catalog/binlog.js';
import { readFacts } from '../catalog/server.js';
import { tablesOf } from '../catalog/source-tables.js';
import { checkContinuity, reportFindings, type Continuity } from '../continuity/continuity.js';
import { identityOf } from '../continuity/identity.js';
import { lineageOf } from '../continuity/lineage.js';
import type { LogPoint, LogPosition } from '../position/position.js';
import { creationTimeOf } from '../protocol/file-creation.js';
import { scanLayouts } from '../protocol/layout-scan.js';
import type { LiveLogOptions } from '../protocol/live-log-options.js';
import { LiveLog } from '../protocol/live-log.js';

type LogOptions = Omit<LiveLogOptions, 'start' | 'layouts'>;

interface LogRequest {
  readonly live: LogOptions;
  /** The dump continues from this position. */
  readonly from: LogPosition;
  /** The connection that this one replaces. */
  readonly former?: ConnectedLog | null;
  readonly signal: AbortSignal;
}

/** A dump that the server has begun to send. */
export interface ConnectedLog {
  /** Paused until the caller resumes it. */
  readonly log: LiveLog;
  /** The session on which the server was checked. The caller ends it after closing the log. */
  readonly sql: MysqlClient;
  readonly layouts: LogPoint | null;
  readonly continuity: Continuity;
}

/** Checks continuity and starts a dump. Rejects with the error of the check, or with the server's refusal. */
export async function connectLog(request: LogRequest): Promise<ConnectedLog> {
  const { connector } = request.live;
  const sql = await connector.connect();
  try {
    return await startDump(request, sql);
  } catch (error) {
    await connector.release(sql);
    throw error;
  }
}

async function startDump(
  { live, from, former, signal }: LogRequest,
  sql: MysqlClient,
): Promise<ConnectedLog> {
  const continuity = await checkBeforeDump(live, sql, from);
  const { facts, start, isReplica, filters } = continuity;
  const applied = facts.flavour === 'mariadb' ? await readGtidVariable(sql, 'gtid_slave_pos') : '';
  const options = { ...live, facts, start, isReplica, filters, applied, resumes: from };
  const known = former?.continuity.facts.server === facts.server ? former.layouts : null;
  const [single] = live.config.metadata === 'minimal' ? tablesOf(live, live.config) : [];
  const layouts =
    single === undefined ? null : (known ?? (await scanLayouts({ ...options, ...single }, start, signal)));
  const log = new LiveLog(layouts === null ? options : { ...options, layouts }, sql);
  const close = (): void => {
    log.close();
  };
  signal.addEventListener('abort', close, { once: true });
  log.pause();
  try {
    signal.throwIfAborted();
    await log.start();
    return { log, sql, layouts, continuity };
  } catch (error) {
    log.close();
    throw error;
  } finally {
    signal.removeEventListener('abort', close);
  }
}

export async function checkBeforeDump(
  live: LogOptions,
  sql: MysqlClient,
  position: LogPosition,
): Promise<Continuity> {
  const { table, outboxes, log } = live;
  const server = { sql, creationTimeOf: (file: string) => creationTimeOf(live, sql, file) };
  // A reconnect can reach another node, whose GTIDs would pass the continuity check whatever they mean.
  if (live.facts.galera !== null) {
    const provenance = { identity: identityOf(live.facts, live), mark: null };
    const lineage = await lineageOf({ ...server, facts: await readFacts(sql) }, position, provenance);
    if (lineage.kind === 'unrelated' && lineage.refusal !== undefined) throw lineage.refusal;
  }
  const continuity = await checkContinuity({ ...server, table, outboxes, log, position });
  reportFindings(continuity, live);
  return continuity;
}
