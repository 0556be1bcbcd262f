import { PermanentError, route, StrandlineError, type BatchPipelineOptions } from 'strandline';
import { runPipeline, testContext, testEvent } from 'strandline/testing';
import { z } from 'zod';

type Result = Awaited<ReturnType<typeof runPipeline>>;
const keys = (events: Result['handled']) => events.map((event) => event.key).join();

const strictRoute: typeof route = (routes, options) => route(routes, { ...options, unknown: 'fail' });
const handle = strictRoute(
  {
    Paid: {
      schema: z.object({ cents: z.number() }),
      handle: ({ payload }) => console.log(payload.cents.toFixed()),
    },
    Shipped() {},
  },
  { unknown: 'fail' },
);

const batches: Pick<BatchPipelineOptions, 'batch' | 'handle'> = {
  batch: { across: 'keys' },
  handle(events, ctx) {
    for (const event of events) if (event.key === 'b') ctx.fail(event, new PermanentError('refused'));
  },
};

async function main() {
  const routed = await runPipeline({ handle }, [
    { key: 'a', type: 'Paid', payload: { cents: 450 } },
    { key: 'a', type: 'Shipped' },
    { key: 'b', type: 'Paid', payload: {} },
  ]);
  console.log(
    routed.handled.map(({ type }) => type).join(),
    (routed.failed[0].error as StrandlineError).code,
  );
  const batched = await runPipeline(batches, [{ key: 'a' }, { key: 'b' }]);
  console.log(keys(batched.handled), keys(batched.failed.map(({ event }) => event)));
  await handle(testEvent({ type: 'Paid', payload: { cents: 7 } }), testContext());
}
main();
