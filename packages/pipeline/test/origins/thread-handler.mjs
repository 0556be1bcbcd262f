import { threadId } from 'node:worker_threads';

/** Reports through the log, which reaches the main thread before the call's result. */
export default function handle(input, ctx) {
  const events = [input].flat().filter(({ columns }) => columns.name !== 'filler');
  if (events.some(({ type }) => type === 'fatal')) process.exit(1);
  if (events.some(({ type }) => type === 'flaky') && ctx.attempt === 1) throw new Error('not yet');
  const handled = events.map(({ id, key, position, columns }) => ({ id, key, position, columns }));
  if (handled.length > 0) ctx.log.info({ handled, threadId }, 'handled in a thread');
}
