import { freePort, startHaproxy } from '@strandline/servers';
import { testBrowser, waitUntil, type TestBrowser, type TestPage } from '@strandline/test-kit';
import type { Page } from 'playwright-core';
import type { Pipeline } from 'strandline';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { button, dialog, heading, openConsole, panel } from './console-page.js';
import { ConsoleStage } from './console-stage.js';
import { httpProxy } from './http-proxy.js';

const TOKEN = 'secret';
const EVENTUALLY = { timeout: 60_000 };

let browser: TestBrowser;
beforeAll(async () => {
  browser = await testBrowser();
});
afterAll(() => browser[Symbol.asyncDispose]());

interface Process {
  readonly url: string;
  readonly orders: Pipeline;
  readonly invoices: Pipeline;
}

/** The first process owns `orders`, the second owns `invoices`, and the third owns nothing. */
async function threeProcesses(stage: ConsoleStage): Promise<[Process, Process, Process]> {
  const serve = async (orders: Pipeline): Promise<Process> => {
    const invoices = stage.define('invoices');
    const { url } = await stage.serve({ pipelines: [orders, invoices], token: TOKEN });
    return { url, orders, invoices };
  };
  const [a, b, c] = [
    await serve(stage.pipeline),
    await serve(stage.define('orders')),
    await serve(stage.define('orders')),
  ];
  await Promise.all([a.orders.start(), b.invoices.start()]);
  await Promise.all([b.orders, c.orders, a.invoices, c.invoices].map((standby) => standby.start()));
  return [a, b, c];
}

async function signIn(url: string, hash: string): Promise<TestPage> {
  const opened = await openConsole(browser, url, hash, { signedOut: true });
  await enterToken(opened.page, TOKEN);
  return opened;
}

async function enterToken(page: Page, token: string): Promise<void> {
  await page.getByLabel('Token').fill(token, EVENTUALLY);
  await page.keyboard.press('Enter');
}

/** The overview takes the state of “This process” from the live stream. */
async function untilStreamIsOwners(page: Page, pipeline: string): Promise<void> {
  await page.goto(`/#/${pipeline}/overview`);
  await expect.poll(() => page.title(), EVENTUALLY).toContain(pipeline);
  await panel(page, 'Current state').locator('dd').first().getByText('running').waitFor(EVENTUALLY);
}

async function pause(page: Page): Promise<void> {
  await button(page, 'Pause the pipeline').click(EVENTUALLY);
  await button(dialog(page), 'Pause').click();
}

/** The changes that each process has made, oldest first. */
function changesOf(processes: readonly { readonly url: string }[]): Promise<string[][]> {
  return Promise.all(
    processes.map(async ({ url }) => {
      const response = await fetch(`${url}/api/v1/audit`, { headers: { 'strandline-token': TOKEN } });
      const { entries } = (await response.json()) as { entries: { action: string; pipeline: string }[] };
      return entries.map(({ action, pipeline }) => `${action} ${pipeline}`).reverse();
    }),
  );
}

test("behind HAProxy in TCP mode, the stream, lists and actions reach each pipeline's owner, also after a takeover", async () => {
  await using stage = await ConsoleStage.open('postgres');
  const [a, b, c] = await threeProcesses(stage);
  await stage.breakDown('stuck');
  await using proxy = await startHaproxy({ backends: [c, b, a], balance: 'roundrobin' });
  await using opened = await signIn(new URL(proxy.url).origin, '#/');
  const { page } = opened;
  await expect
    .poll(() => page.getByRole('cell', { name: 'running', exact: true }).count(), EVENTUALLY)
    .toBe(2);

  await untilStreamIsOwners(page, 'invoices');
  await pause(page);
  await page.getByText('invoices is paused.').waitFor(EVENTUALLY);
  await untilStreamIsOwners(page, 'orders');
  await button(page, 'Retry now: stuck').click(EVENTUALLY);
  await page.getByText('Retrying stuck now.').waitFor(EVENTUALLY);
  expect(await changesOf([a, b, c])).toEqual([['key.retry orders'], ['pipeline.pause invoices'], []]);

  // The former owner keeps serving the console, and the page's connections to it stay open.
  await Promise.all([b.orders.stop(), a.orders.stop()]);
  await waitUntil('the third has taken over', () => c.orders.status().owned);
  await button(page, 'Retry now: stuck').waitFor(EVENTUALLY);
  await panel(page, 'Current state')
    .locator(`dt:text-is("Epoch") + dd:text-is("${String(c.orders.status().epoch)}")`)
    .waitFor(EVENTUALLY);
  await pause(page);
  await page.getByText('orders is paused.').waitFor(EVENTUALLY);
  await page.getByRole('link', { name: 'Audit log' }).click();
  await page.getByText('pipeline.pause').waitFor(EVENTUALLY);
  expect(await changesOf([c])).toEqual([['pipeline.pause orders']]);
});

describe('behind a proxy that chooses by request', () => {
  let stage: ConsoleStage;
  let processes: [Process, Process, Process];
  let owner: string;
  let standby: string;
  beforeAll(async () => {
    stage = await ConsoleStage.open('postgres');
    processes = await threeProcesses(stage);
    [{ url: owner }, { url: standby }] = processes;
  });
  afterAll(() => stage[Symbol.asyncDispose]());

  /** The changes that each process makes while `run` runs. */
  async function changesDuring(run: () => Promise<void>): Promise<string[][]> {
    await stage.pipeline.control.resume();
    const before = await changesOf(processes);
    await run();
    return (await changesOf(processes)).map((changes, n) => changes.slice(before[n]?.length));
  }

  test.each([
    ['refuses connections', async () => `http://127.0.0.1:${String(await freePort())}`],
    ['never answers', () => Promise.resolve(null)],
  ])('the page connects and acts while every second backend %s', { timeout: 180_000 }, async (_, dead) => {
    const backends = [await dead(), owner];
    // Each kind of request has its own turn, so that each meets the dead backend first.
    const turns = new Map<string, number>();
    using proxy = await httpProxy(({ url = '' }) => {
      const turn = turns.get(url) ?? 0;
      turns.set(url, turn + 1);
      return { to: url.startsWith('/api/') ? (backends[turn % 2] ?? null) : owner };
    });
    const changes = await changesDuring(async () => {
      await using opened = await signIn(proxy.url, '#/orders/overview');
      await opened.page.getByText('live', { exact: true }).waitFor(EVENTUALLY);
      await pause(opened.page);
      await opened.page.getByText('orders is paused.').waitFor(EVENTUALLY);
      await opened.page.getByRole('link', { name: 'Audit log' }).click();
      await opened.page.getByText('pipeline.pause').first().waitFor(EVENTUALLY);
    });
    expect(changes).toEqual([['pipeline.pause orders'], [], []]);
  });

  test.each([
    ['answers the repetition', false, 'orders is paused.'],
    ['is not reached again', true, 'It may have been made.'],
  ])('an action whose answer is lost is carried out once if the owner %s', async (_, isGone, notice) => {
    let isLost = false;
    using proxy = await httpProxy(({ method }) => ({
      to: isLost && isGone ? standby : owner,
      answered: () => {
        if (method !== 'POST' || isLost) return 'pass';
        isLost = true;
        return 'cut';
      },
    }));
    const changes = await changesDuring(async () => {
      await using opened = await signIn(proxy.url, '#/orders/overview');
      await pause(opened.page);
      await opened.page.getByRole('status').getByText(notice).waitFor(EVENTUALLY);
    });
    expect(changes).toEqual([['pipeline.pause orders'], [], []]);
  });

  test('the stream leaves the owner if it makes the balancer take all other requests elsewhere', async () => {
    let streamsAtOwner = 0;
    let hasLeft = false;
    let turn = 0;
    using proxy = await httpProxy(({ url = '', headers, socket }) => {
      const isStream = url.endsWith('/live');
      // The first stream goes to the standby, so that the page moves it.
      const isFirstStream = isStream && headers['strandline-if-owner'] === undefined;
      if (streamsAtOwner > 0 || isFirstStream || (turn += 1) % 2 === 0) return { to: standby };
      if (isStream) {
        streamsAtOwner += 1;
        socket.once('close', () => {
          streamsAtOwner -= 1;
          hasLeft = true;
        });
      }
      return { to: owner };
    });
    const changes = await changesDuring(async () => {
      await using opened = await signIn(proxy.url, '#/orders/overview');
      await expect.poll(() => hasLeft, EVENTUALLY).toBe(true);
      await pause(opened.page);
      await opened.page.getByText('orders is paused.').waitFor(EVENTUALLY);
    });
    expect([changes, streamsAtOwner]).toEqual([[['pipeline.pause orders'], [], []], 0]);
  });

  test('one slow response does not put off the next request for a list', async () => {
    let answer: (what: 'pass') => void = () => undefined;
    const slow = new Promise<'pass'>((resolve) => (answer = resolve));
    let polls = 0;
    using proxy = await httpProxy(({ url = '' }) => ({
      to: owner,
      answered: () => (url.includes('/strands') && (polls += 1) === 1 ? slow : 'pass'),
    }));
    await using opened = await browser.open({ origin: proxy.url });
    const { page } = opened;
    await page.addInitScript('window.late = 0; performance.now = () => late');
    await page.goto('/#/orders/keys');
    await enterToken(page, TOKEN);
    await heading(page, 'Keys').waitFor(EVENTUALLY);
    await waitUntil('the list is requested', () => polls === 1);
    await page.evaluate('late = 15_000');
    answer('pass');
    await expect.poll(() => polls, EVENTUALLY).toBeGreaterThan(1);
  });

  test.each([
    ['passes on', 'console.example'],
    ['rewrites', 'localhost:9464'],
  ])('the page acts through a proxy that %s Host', async (_, host) => {
    using proxy = await httpProxy(({ headers }) => {
      headers.host = host;
      // Browsers send this header only over HTTPS and to loopback addresses.
      delete headers['sec-fetch-site'];
      return { to: owner };
    });
    const changes = await changesDuring(async () => {
      await using opened = await signIn(proxy.url, '#/orders/overview');
      await pause(opened.page);
      await opened.page.getByText('orders is paused.').waitFor(EVENTUALLY);
    });
    expect(changes).toEqual([['pipeline.pause orders'], [], []]);
  });

  test("another origin's script cannot pass for the page, even with the token", async () => {
    using proxy = await httpProxy(({ headers }) => {
      delete headers['sec-fetch-site'];
      return { to: owner };
    });
    const changes = await changesDuring(async () => {
      await using opened = await browser.open({ origin: standby });
      // A document without the console's content security policy.
      await opened.page.goto('/livez');
      const sent = opened.page.evaluate(`fetch('${proxy.url}/api/v1/pipelines/orders/pause', {
        method: 'POST', body: '{}',
        headers: { 'content-type': 'application/json', 'strandline-token': '${TOKEN}', 'strandline-origin': origin } })`);
      await expect(sent).rejects.toThrow('Failed to fetch');
    });
    expect(changes).toEqual([[], [], []]);
  });
});
