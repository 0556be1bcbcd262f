import type { FilePosition } from '../position/position.js';
import type { LiveLogOptions } from '../protocol/live-log-options.js';
import { scanStatements } from '../protocol/statement-scan.js';
import { readStatement } from '../protocol/statements.js';

/**
 * The XA transactions that commit in a range of the log, and were prepared before it. The binlog has their rows where they were prepared,
 * so a reader that begins with this range would leave them out.
 */
export async function preparedEarlier(
  live: Pick<LiveLogOptions, 'connector' | 'serverId' | 'config'>,
  range: { readonly start: FilePosition; readonly end: FilePosition },
  signal: AbortSignal,
): Promise<ReadonlySet<string>> {
  const [prepared, earlier] = [new Set<string>(), new Set<string>()];
  const statement = (text: string): void => {
    const found = readStatement(text);
    if (found.kind === 'xaEnd') prepared.add(found.xid);
    else if (found.kind === 'xaRollback') prepared.delete(found.xid);
    else if (found.kind === 'xaCommit' && !prepared.delete(found.xid)) earlier.add(found.xid);
  };
  await scanStatements(live, { ...range, statement }, signal);
  return earlier;
}
