import { StrandlineError, type LogRecovery, type OutboxEvent } from '@strandline/core';
import { fieldsOf } from '@strandline/delivery';
import { onTestFinished } from 'vitest';
import { SILENT_LOG } from '../../../delivery/src/telemetry/logger.js';
import { compare, event, position } from '../../../delivery/test/helpers/fixtures.js';
import { Comparison, type Compared } from '../../src/verify/comparison.js';
import { openContext, type VerifyContext } from '../../src/verify/context.js';
import { tell, type Act } from '../coverage/story.js';

/** What `verify` sees after a story. Its source refuses a position whose log is gone. */
export async function contextAfter(
  story: readonly Act[],
  recovery: Partial<LogRecovery> = {},
): Promise<VerifyContext> {
  const stage = await tell(story);
  const { source, config } = stage;
  // The story's owner has no session, which would have marked its offsets as recorded.
  const offset = await stage.offset();
  const identity = { ...offset.identity, ...fieldsOf({ historyMark: 'recorded' }) };
  await config.offsets.commit('shop', { ...offset, identity, revision: offset.revision + 1 });
  const open = source.reader.bind(source);
  const lost = new StrandlineError('LOG_LOST', 'The log is gone.', 'Repair.');
  source.reader = (request) => {
    const { from } = request;
    const isGone =
      typeof from === 'object' && 'after' in from && compare(from.after, position(source.earliest ?? 0)) < 0;
    return isGone ? Promise.reject(lost) : open(request);
  };
  const context = await openContext(config, new AbortController().signal, SILENT_LOG);
  return {
    ...context,
    recovery: { ...context.recovery, gapOf: (error) => (error === lost ? 'lost' : null), ...recovery },
  };
}

export function compared(context: VerifyContext): Promise<Compared> {
  const comparison = new Comparison(context);
  onTestFinished(() => comparison.close());
  return comparison.run(undefined);
}

/** A row reaches the table and not the log. It replaces one that has its id. */
export const bypassesLog =
  (key: string, id: number): Act =>
  ({ source: { table } }) => {
    const index = table.findIndex((row) => row.id === String(id));
    table[index < 0 ? table.length : index] = event(key, id);
  };

/** The log gets an event with an earlier id at its end. */
export const logs =
  (key: string, id: number, changes: Partial<OutboxEvent> = {}): Act =>
  ({ source }) => {
    source.append({ ...event(key, id), position: position(source.head + 1), ...changes });
  };
