import { threadId } from 'node:worker_threads';
import { PermanentError } from 'strandline';

/** Takes batches across keys. A payload names how its event fails. */
export default function handle(events, ctx) {
  const failedKeys = new Set();
  const handled = events.filter((event) => {
    const how = JSON.parse(event.payloadText).do[0]?.what;
    if (failedKeys.has(event.key)) return false;
    if (how === 'exit') process.exit(1);
    if (how === 'throw') throw new PermanentError('thrown');
    if (how !== 'report') return true;
    ctx.fail(event, new PermanentError('reported'));
    failedKeys.add(event.key);
    return false;
  });
  const { acrossKeys, attempt } = ctx;
  ctx.log.info(
    { acrossKeys, attempt, threadId, events: handled.map(({ id, key }) => ({ id, key })) },
    'batch',
  );
}
