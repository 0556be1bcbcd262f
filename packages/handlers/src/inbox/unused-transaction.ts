import { callRecordOf, warning, type CallRecord, type HandlerContext } from '@strandline/core';
import { beforeCall } from './common/before-call.js';
import { offers } from './common/members.js';
import { pausable, UNKNOWN, watchCount, watchSocket, type UseWatch } from './common/use-watch.js';
import { recognize } from './orms/libraries/recognize.js';
import { MysqlSavepoint } from './pools/mysql-savepoint.js';

const EFFECTS = 100;

const SENT_NOTHING =
  `The first ${String(EFFECTS)} effects of this inbox have sent nothing through its transaction. ` +
  'A query on the client, a pool or an injected repository commits by itself, and a retry repeats it.';
const USE_TX =
  'Run every query on tx, or use the adapter for your library in docs/guides/orms.md. Ignore this if those events needed no SQL.';

/**
 * Warns once if the first effects have all left their transaction unused. An effect that fails does not count, because it may not
 * have reached its SQL, and neither does an event that a router ignores. The first use ends the observation.
 */
export function warningIfUnused<Tx, Input, Context extends HandlerContext>(
  effect: (tx: Tx, input: Input, ctx: Context) => unknown,
): typeof effect {
  let left = EFFECTS;
  let running = 0;
  let isUsed = false;
  const observe = async (
    tx: Tx,
    input: Input,
    ctx: Context,
    record: CallRecord,
    hasUsed: UseWatch,
  ): Promise<void> => {
    let events = Array.isArray(input) ? input.length : 1;
    const stopCounting = beforeCall(record, 'markIgnored', () => {
      events = Math.max(0, events - 1);
      return null;
    });
    // An effect that hangs must not leave its watch on the client.
    record.addAbortListener?.(hasUsed);
    running += 1;
    try {
      await effect(tx, input, ctx);
      if (record.hasFailures !== true) left -= events;
    } finally {
      stopCounting();
      if (hasUsed()) isUsed = true;
      running -= 1;
      // A slow effect may still send its first statement after a hundred quick ones have ended.
      if (!isUsed && left <= 0 && running === 0) ctx.log.warn(warning('INBOX_CONFIG', USE_TX), SENT_NOTHING);
    }
  };
  return (tx, input, ctx) => {
    const record = isUsed || left <= 0 ? undefined : callRecordOf(ctx);
    return record === undefined
      ? effect(tx, input, ctx)
      : observe(
          tx,
          input,
          ctx,
          record,
          pausable(Object(tx) as object, () => watchUse(tx)),
        );
  };
}

function watchUse(tx: unknown): UseWatch {
  try {
    // Reading `connection` of this wrapper would cost every later transaction a savepoint.
    const savepoint = MysqlSavepoint.of(Object(tx) as object);
    if (savepoint !== undefined) return watchCount(() => savepoint.uses);
    const known = recognize(tx);
    if (known !== null) return known.orm.watchUse?.(known.tx) ?? UNKNOWN;
    // An adapter's own object may keep its writes for the commit.
    return offers(tx, 'query', 'release') ? watchSocket(tx) : UNKNOWN;
  } catch {
    // A private member is missing, or an adapter's proxy refuses unknown ones.
    return UNKNOWN;
  }
}
