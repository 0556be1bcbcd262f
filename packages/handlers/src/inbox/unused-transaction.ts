import { callRecordOf, warning, type CallRecord, type HandlerContext } from '@strandline/core';
import { beforeCall } from './common/before-call.js';
import { watchUse, type UseWatch } from './transaction-use.js';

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
    return record === undefined ? effect(tx, input, ctx) : observe(tx, input, ctx, record, watchUse(tx));
  };
}
