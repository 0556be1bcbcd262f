import { ADMIN_TOKEN, PostgresTestOutbox, TestLog, testBrowser, waitUntil } from '@strandline/test-kit';
import { definePipeline, memoryOffsets } from 'strandline';
import { startAdmin } from 'strandline/admin';
import { expect, test } from 'vitest';
import { button, openConsole, SOON } from './console-page.js';

const KEYS = 10_000;
/** One key in this many fails. The other handlers run until the test ends. */
const FAILING = 10;

test('the console sorts, searches and pages through more keys than it can show', async () => {
  await using outbox = await PostgresTestOutbox.create();
  const log = new TestLog();
  let finish: () => void = () => undefined;
  const finished = new Promise<void>((resolve) => (finish = resolve));
  const pipeline = definePipeline({
    name: 'orders',
    source: outbox.source(),
    offsets: memoryOffsets(),
    retry: { attempts: 1_000 },
    concurrency: KEYS,
    handlerTimeout: Infinity,
    window: { events: 2 * KEYS },
    log,
    handle: async ({ id }, ctx) => {
      if (Number(id) % FAILING > 0) return finished;
      ctx.retryAfter(3_600_000);
      throw new Error('the carrier does not answer');
    },
  });
  await using _running = {
    async [Symbol.asyncDispose]() {
      finish();
      await pipeline.stop();
    },
  };
  await using admin = await startAdmin({ pipelines: [pipeline], address: '0', token: ADMIN_TOKEN, log });
  await pipeline.start();
  await outbox.db.pool.query(
    `INSERT INTO outbox (key, payload) SELECT 'order-' || n, '{}' FROM generate_series(1, ${String(KEYS)}) n`,
  );
  await waitUntil('all keys are live', () => {
    const { running, backoff } = pipeline.details();
    return running + backoff === KEYS && backoff === KEYS / FAILING;
  });
  await using browser = await testBrowser();
  await using opened = await openConsole(browser, admin.url, '#/orders/overview');
  const { page } = opened;
  await page.getByText(/keys failing/).waitFor(SOON);
  await page.evaluate(`location.hash = '#/orders/keys'`);
  for (const list of ['Busiest', 'Slowest', 'Failing']) {
    await page.getByRole('link', { name: list, exact: true }).click();
    await page
      .getByRole('table', { name: `${list} keys` })
      .getByRole('row')
      .nth(1)
      .waitFor();
  }
  await page.getByRole('searchbox').fill('order-9990');
  await page.getByText('1 shown').waitFor();
  await page.getByRole('searchbox').fill('');
  await page.getByText('100 shown').waitFor();
  for (const shown of ['300', '500', '700', '900', '1,000']) {
    await button(page, 'Show more').click();
    await page.getByText(`${shown} shown`).waitFor();
  }
  expect(await page.locator('tr[data-row]').count()).toBe(1_000);
  expect(await opened.faults.all()).toEqual([]);
});
