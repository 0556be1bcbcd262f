import { readFacts } from '../catalog/server.js';
import { tablesOf } from '../catalog/source-tables.js';
import { withSession } from '../connection/connection.js';
import { checkContinuity, type Continuity } from '../continuity/continuity.js';
import { identityOf } from '../continuity/identity.js';
import { lineageOf } from '../continuity/lineage.js';
import type { LogPoint, LogPosition } from '../position/position.js';
import { readCreationTime } from '../protocol/file-creation.js';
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
  readonly layouts: LogPoint | null;
  readonly continuity: Continuity;
}

/** Checks continuity and starts a dump. Rejects with the error of the check, or with the server's refusal. */
export async function connectLog({ live, from, former, signal }: LogRequest): Promise<ConnectedLog> {
  const continuity = await checkBeforeDump(live, from);
  const { facts, start, isReplica } = continuity;
  const options = { ...live, facts, start, isReplica, resumes: from };
  const known = former?.continuity.facts.server === facts.server ? former.layouts : null;
  const [single] = live.config.metadata === 'minimal' ? tablesOf(live, live.config) : [];
  const layouts =
    single === undefined ? null : (known ?? (await scanLayouts({ ...options, ...single }, start, signal)));
  const log = new LiveLog(layouts === null ? options : { ...options, layouts });
  const close = (): void => {
    log.close();
  };
  signal.addEventListener('abort', close, { once: true });
  log.pause();
  try {
    signal.throwIfAborted();
    await log.start();
    return { log, layouts, continuity };
  } catch (error) {
    log.close();
    throw error;
  } finally {
    signal.removeEventListener('abort', close);
  }
}

export async function checkBeforeDump(live: LogOptions, position: LogPosition): Promise<Continuity> {
  const { connector, table, outboxes, log, warnOnce } = live;
  const continuity = await withSession(connector, async (sql) => {
    const server = { sql, creationTimeOf: (file: string) => creationTimeOf(live, file) };
    // A reconnect can reach another node, whose GTIDs would pass the continuity check whatever they mean.
    if (live.facts.galera !== null) {
      const provenance = { identity: identityOf(live.facts, live), mark: null };
      const lineage = await lineageOf({ ...server, facts: await readFacts(sql) }, position, provenance);
      if (lineage.kind === 'unrelated' && lineage.refusal !== undefined) throw lineage.refusal;
    }
    return checkContinuity({ ...server, table, outboxes, log, position });
  });
  if (continuity.warning !== null) warnOnce(continuity.warning);
  return continuity;
}

/** When a binlog file was created, in Unix seconds. */
export function creationTimeOf(
  { connector, serverId, config }: Pick<LogOptions, 'connector' | 'serverId' | 'config'>,
  file: string,
): Promise<number> {
  return readCreationTime(connector.options, serverId, file, config.silenceTimeout);
}
