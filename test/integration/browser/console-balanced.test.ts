import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, request as forward } from 'node:http';
import type { AddressInfo } from 'node:net';
import {
  ADMIN_TOKEN,
  runSql,
  testBrowser,
  waitUntil,
  type TestBrowser,
  type TestPage,
} from '@strandline/test-kit';
import type { Locator } from 'playwright-core';
import type { Pipeline } from 'strandline';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { button, dialog, fitsOnPhone, panel, pollSteadily, SOON } from './console-page.js';
import { ConsoleStage } from './console-stage.js';

const LOGIN = `Basic ${btoa('ada:password')}`;
const PARKED = Array.from({ length: 8 }, (_, n) => `${n < 5 ? 'gone' : 'acme'}-${String(n)}`);

let browser: TestBrowser;
let stage: ConsoleStage;
let owner: Pipeline;
let urls: { owner: string; standby: string; proxy: string };
let turn = 0;
let choose: (method: string | undefined) => string;
const roundRobin = (): string => ((turn += 1) % 2 === 0 ? urls.owner : urls.standby);

/** A load balancer with the host's Basic authentication. */
const proxy = createServer((request, response) => {
  const { method, headers, url = '' } = request;
  if (headers.authorization !== LOGIN) {
    response.writeHead(401, { 'www-authenticate': 'Basic realm="host"' }).end();
    return;
  }
  const upstream = forward(choose(method) + url, { method, headers }, (answer) => {
    answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers));
  });
  request.pipe(upstream.on('error', () => response.destroy()));
  response.on('close', () => upstream.destroy());
});

beforeAll(async () => {
  [browser, stage] = await Promise.all([testBrowser(), ConsoleStage.open('postgres', {})]);
  const start = async (): Promise<[Pipeline, string]> => {
    const pipeline = stage.define('totals', { groups: { by: ({ key }) => key.split('-')[0] } });
    const { url } = await stage.serve({ pipelines: [pipeline], token: 'secret' });
    await pipeline.start();
    return [pipeline, url];
  };
  const [first, second] = [await start(), await start()];
  [owner] = first;
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  urls = {
    owner: first[1],
    standby: second[1],
    proxy: `http://127.0.0.1:${String((proxy.address() as AddressInfo).port)}`,
  };
  const down = Array.from({ length: 60 }, (_, n) => `down${String(n % 5)}-${String(n)}`);
  for (const key of PARKED) stage.refused.add(key);
  for (const key of down) stage.broken.add(key);
  await stage.outbox.insert(
    [...PARKED, 'small-1', 'large-1', 'large-1', 'large-1', ...down].map((key) => ({ key })),
  );
  await waitUntil(
    'all is as planned',
    async () =>
      (await owner.deadLetters?.parkedKeys()) === 8 &&
      stage.handled.length === 4 &&
      owner.status().groups?.failing === 5,
  );
});

afterAll(async () => {
  await browser[Symbol.asyncDispose]();
  proxy.close().closeAllConnections();
  await stage[Symbol.asyncDispose]();
});

async function signIn(view: string, balance = roundRobin as typeof choose): Promise<TestPage> {
  choose = balance;
  const opened = await browser.open({ origin: urls.proxy, viewport: { width: 1280, height: 720 } });
  await opened.page.clock.install();
  await pollSteadily(opened.page);
  await opened.page.goto(`${urls.proxy.replace('//', '//ada:password@')}/#/totals/${view}`);
  await opened.page.getByLabel('Token').fill('secret');
  await opened.page.keyboard.press('Enter');
  return opened;
}

const fact = (within: Locator, name: string) => within.locator(`dt:text-is("${name}") + dd`).textContent();

test("a standby has the owner's report beside its own look, which clients add up", async () => {
  const view = async () =>
    (
      await fetch(`${urls.standby}/api/v1/pipelines/${owner.name}`, {
        headers: { 'strandline-token': 'secret' },
      })
    ).json();
  await expect
    .poll(view, SOON)
    .toMatchObject({ look: { settled: 0, unsettled: 0 }, report: { look: { groups: { failing: 5 } } } });
});

test("our token is required beside the host's login, and counts only in a header", async () => {
  choose = roundRobin;
  const statusOf = async (headers: object, query = '') =>
    (await fetch(`${urls.proxy}/api/v1/pipelines${query}`, { headers: { authorization: LOGIN, ...headers } }))
      .status;
  expect(await statusOf({ 'strandline-token': 'secret' })).toBe(200);
  expect(await statusOf({ 'strandline-token': 'wrong' })).toBe(401);
  expect(await statusOf({ cookie: 'strandline-token=secret' }, '?strandline-token=secret')).toBe(401);
});

test.each([
  ['through a round-robin proxy', roundRobin],
  ['on a standby', () => urls.standby],
])("the first screen has the owner's problems, rate, lag and worst groups %s", async (_, balance) => {
  await using opened = await signIn('overview', balance);
  const { page } = opened;
  await panel(page, 'Problems').getByText('Handler calls keep failing for 5 groups.').waitFor(SOON);
  await expect.poll(() => fact(panel(page, 'Rate and lag'), 'Keys parked'), SOON).toBe('8');
  for (const name of ['Problems', 'Rate and lag', 'Groups with a backlog: 5']) {
    const { y = NaN, height = NaN } = (await panel(page, name).boundingBox()) ?? {};
    expect(y + height, name).toBeLessThanOrEqual(720);
  }
  const rows = panel(page, 'Stuck keys').getByRole('listitem');
  await expect.poll(() => rows.first().getByRole('link').count(), SOON).toBe(8);
  const error = panel(page, 'Errors').getByRole('row').filter({ hasText: 'the carrier refuses *' });
  for (const label of ['First seen', 'Last seen'])
    expect(await error.locator(`[data-label="${label}"]`).textContent()).toMatch(/ago|now/);
  await expect.poll(() => page.getByRole('figure').count(), SOON).toBe(balance === roundRobin ? 6 : 0);
  await expect.poll(() => fitsOnPhone(page), SOON).toBe(true);
});

test('a standby does not call a key idle', async () => {
  await using opened = await signIn('key?key=small-1', () => urls.standby);
  const state = panel(opened.page, 'Current state');
  expect([await fact(state, 'State'), await fact(state, 'Queued events')]).toEqual(['unknown', 'unknown']);
});

test.each([
  ['in turn', roundRobin],
  ['by method', (method?: string) => (method === 'POST' ? urls.standby : roundRobin())],
])('the plan is that of the key that was typed, when processes answer %s', async (_, balance) => {
  for (const url of [urls.owner, urls.standby])
    await fetch(`${url}/api/v1/pipelines/totals/rebuilds`, {
      method: 'POST',
      headers: { authorization: 'Bearer secret', 'content-type': 'application/json' },
      body: JSON.stringify({ key: 'small-1', dryRun: true }),
    });
  await using opened = await signIn('replays', balance);
  await opened.page.getByLabel('Key to rebuild').fill('large-1');
  await button(opened.page, 'Show the plan').click();
  expect(
    await dialog(opened.page)
      .getByText(/then gets/)
      .textContent(),
  ).toBe('The live handler then gets 3 events.');
});

test("a key's timeline has each event's type, group and state, and its payload on request", async () => {
  const write = (...types: string[]) =>
    runSql(
      stage.outbox.url,
      `insert into outbox (key, type, payload) values ${types.map((type) => `('acme-42', '${type}', '{"step":"was ${type}"}')`).join()}`,
    );
  await write('placed', 'paid', 'packed');
  await waitUntil(
    'they are recorded',
    async () => (await owner.history?.ofKey('acme-42'))?.events[2]?.state === 'delivered',
  );
  await owner.control.hold('acme-42');
  await write('shipped');
  await runSql(stage.outbox.url, `delete from outbox where type = 'paid'`);
  await runSql(stage.outbox.url, `update outbox set payload = '{}' where type = 'packed'`);
  await using opened = await signIn('key?key=acme-42');
  const rows = panel(opened.page, 'Timeline').locator('tbody tr');
  await expect
    .poll(() => rows.allTextContents(), SOON)
    .toEqual(
      [
        /placedacmedelivered.*Payload/,
        /delivered.*row is gone/,
        /delivered.*row has changed/,
        /shippedacmequeued/,
      ].map((text): unknown => expect.stringMatching(text)),
    );
  expect(await opened.page.getByRole('main').textContent()).not.toContain('was placed');
  for (const [index, text] of [
    [0, 'was placed'],
    [3, 'was shipped'],
  ] as const) {
    await button(rows.nth(index), 'Payload', false).click();
    await rows.nth(index).getByText(text).waitFor();
  }
});

test("a group's dead letters are exported, discarded and retried, once each", async () => {
  await using opened = await signIn('letters');
  const { page } = opened;
  const rows = page.getByRole('checkbox', { name: /^Select key/ });
  await page.getByLabel('Group (exact)').fill('gone');
  await expect.poll(() => rows.count(), SOON).toBe(5);
  const [download] = await Promise.all([page.waitForEvent('download'), button(page, 'Export').click()]);
  expect(
    readFileSync(await download.path(), 'utf8')
      .match(/(?<="key":")[^"]+/g)
      ?.sort(),
  ).toEqual(PARKED.slice(0, 5));
  await button(page, 'Discard the group’s dead letters').click();
  await button(dialog(page), 'Discard').click();
  await page.getByText('Discarding 5 dead letters of group gone in 5 keys').waitFor();
  await page.clock.fastForward(10_000);
  await page.getByText('Discarded 5 dead letters of group gone').waitFor();

  stage.refused.clear();
  await page.getByLabel('Group (exact)').fill('acme');
  await button(page, 'Retry matching').click();
  await waitUntil(
    'the others are handled',
    () => stage.handled.filter(({ key }) => PARKED.includes(key)).length === 3,
  );
  await page.getByRole('link', { name: 'Audit log' }).click();
  await expect
    .poll(() => page.getByText(/^letters\./).allTextContents(), SOON)
    .toEqual(['letters.retry', 'letters.discard']);
});

test('a process without a report of an owner shows no figures', async () => {
  const { url } = await stage.serve({ pipelines: [stage.pipeline] });
  await using opened = await browser.open({ origin: url });
  await opened.page.goto(`/#/?token=${ADMIN_TOKEN}`);
  await panel(opened.page, 'Rate and lag')
    .getByText(/^Unknown/)
    .waitFor(SOON);
  await panel(opened.page, 'Problems').getByText('No process is running the pipeline.').waitFor();
  expect(await opened.page.getByRole('definition').count()).toBe(0);
});
