const { route } = require('strandline');
const { runPipeline } = require('strandline/testing');
const { z } = require('zod');

const routes = route(
  {
    Paid: { schema: z.object({ cents: z.number() }), handle() {} },
    Shipped() {
      throw new TypeError('fetch failed');
    },
  },
  { unknown: 'fail' },
);

async function report(key, type) {
  let calls = 0;
  const handle = (event, ctx) => {
    calls += 1;
    return routes({ ...event, payload: { currency: 'EUR', ...event.payload } }, ctx);
  };
  const { failed } = await runPipeline({ handle, retry: { attempts: 2, initialDelay: 1 } }, [
    { key, type, payload: {} },
  ]);
  for (const { error } of failed) console.log(`${key}: ${error.code ?? error.name} after ${calls}`);
}
report('down', 'Shipped').then(() => report('invalid', 'Paid'));
