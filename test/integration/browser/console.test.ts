import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { route } from 'strandline';
import { mountAdmin } from 'strandline/admin';
import { testBrowser, waitUntil, type TestBrowser } from '@strandline/test-kit';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { button, dialog, fitsOnPhone, heading, openConsole, panel, SOON } from './console-page.js';
import { ConsoleStage, HOSTILE, type Retry } from './console-stage.js';

let browser: TestBrowser;
beforeAll(async () => {
  browser = await testBrowser();
});
afterAll(() => browser[Symbol.asyncDispose]());

let stage: ConsoleStage;
let url: string;

/** The tests of a group share one running pipeline. */
function useStage(kind: 'postgres' | 'mysql', retry?: Retry): void {
  beforeAll(async () => {
    stage = await ConsoleStage.open(kind, retry);
    ({ url } = await stage.serve());
    await stage.pipeline.start();
  });
  afterAll(() => stage[Symbol.asyncDispose]());
}

// The pages do not depend on the database. admin-api.test.ts runs their routes on MySQL.
describe('the console', () => {
  useStage('postgres');

  test('shows a failing key with its error, its age and the events that it blocks, and retries it', async () => {
    await stage.breakDown('order-42');
    await stage.outbox.insert([{ key: 'order-42' }, { key: 'order-42' }, { key: 'fine' }]);
    await using opened = await openConsole(browser, url);
    const { page } = opened;
    const concern = page.getByRole('listitem').filter({ hasText: 'order-42' });
    await concern.getByText('TypeError: the carrier answered 503 after 3 s').waitFor(SOON);
    await concern.getByText(/Its handler failed 3 times/).waitFor();
    await concern.getByText(/blocks 2 later events of this key and the offset .+ behind/).waitFor();
    await concern.getByText(/^Yes, it is retried in/).waitFor();
    await concern.getByText(/then press “Retry now”$/).waitFor();
    expect(await concern.getByRole('button').allTextContents()).toEqual(['Retry now']);

    await concern.getByRole('link', { name: 'order-42', exact: true }).click();
    await heading(page, 'Key order-42').waitFor();
    const history = panel(page, 'Failures and operator actions');
    await history.getByText('attempt 3').waitFor();
    expect((await history.locator('ins').allTextContents()).join(' ')).toContain('503');
    expect((await history.locator('del').allTextContents()).join(' ')).toContain('502');
    const states = panel(page, 'Timeline').locator('.badge');
    await expect.poll(() => states.allTextContents(), SOON).toEqual(['failing', 'queued', 'queued']);

    stage.broken.delete('order-42');
    await button(page, 'Retry now: order-42').click();
    await page.getByText('Retrying order-42 now.').waitFor();
    await panel(page, 'Current state').getByText('idle').waitFor();
    expect(stage.timesHandled('order-42')).toBe(3);
    await history.getByText('retried').waitFor();
    await page.goto('/#/orders');
    await panel(page, 'Event types').getByRole('cell', { name: '4', exact: true }).waitFor(SOON);

    await stage.breakDown('order-43', 'order-44');
    stage.broken.clear();
    await page.goto('/#/orders/keys?list=failing');
    await button(page, 'Retry 2 listed keys').click();
    await page.getByText('2 keys are being retried.').waitFor();
    await waitUntil(
      'both drain',
      () => stage.timesHandled('order-43') + stage.timesHandled('order-44') === 2,
    );

    await stage.breakDown('order-45');
    await stage.park('order-46', 'order-47');
    await stage.outbox.insert(Array.from({ length: 11 }, () => ({ key: 'order-46' })));
    await page.goto('/#/orders/key?key=order-46');
    await history.getByText(/^1\d dead letters for events/).waitFor(SOON);
    await panel(page, 'This key is parked')
      .getByText(/the carrier refuses order-46/)
      .waitFor();
    expect(await page.getByRole('heading', { level: 2 }).first().textContent()).toBe('This key is parked');
    await page.getByRole('link', { name: 'Overview', exact: true }).click();
    const errors = panel(page, 'Errors');
    const refusals = errors.getByRole('row').filter({ hasText: 'the carrier refuses *' });
    await refusals.getByRole('cell', { name: '2', exact: true }).waitFor(SOON);
    stage.broken.clear();
    stage.refused.clear();
    await button(errors, 'Retry all').click();
    await page.getByText('3 keys will run again, in order.').waitFor();
    await waitUntil('all drain', () =>
      Object.entries({ 'order-45': 1, 'order-46': 12, 'order-47': 1 }).every(
        ([key, times]) => stage.timesHandled(key) === times,
      ),
    );
    expect(await opened.faults.all()).toEqual([]);
  });

  test('holds a key with a note, releases it with Undo, and pauses and resumes the pipeline', async () => {
    await using opened = await openConsole(browser, url, '#/orders/key?key=kept');
    const { page } = opened;
    await button(page, 'Hold kept').click();
    await dialog(page).getByLabel('Reason (visible to other operators)').fill('asked the customer');
    await dialog(page).getByLabel('Your name').fill('ada');
    await button(dialog(page), 'Hold').click();
    await page.getByText('kept is held.').waitFor();
    await stage.outbox.insert([{ key: 'kept' }, { key: 'other' }]);
    await waitUntil('the other one is handled', () => stage.timesHandled('other') === 1);
    await page.getByText(/^ada, .*: asked the customer$/).waitFor();
    await panel(page, 'Timeline').getByText('queued', { exact: true }).waitFor();
    expect(stage.timesHandled('kept')).toBe(0);
    await button(page, 'Undo').click();
    await waitUntil('the key is released', () => stage.timesHandled('kept') === 1);
    await panel(page, 'Current state').getByText('nobody').waitFor();

    await page.getByRole('link', { name: 'Overview', exact: true }).click();
    await button(page, 'Pause the pipeline').click();
    await button(dialog(page), 'Pause').click();
    await page.getByText('Paused by an operator').waitFor();
    await stage.outbox.insert([{ key: 'paused' }]);
    await waitUntil('the event is queued', async () => (await stage.pipeline.key('paused')).strand !== null);
    expect(stage.timesHandled('paused')).toBe(0);
    await button(page, 'Resume the pipeline').click();
    await waitUntil('it is handled', () => stage.timesHandled('paused') === 1);
    await button(page, 'Pause the pipeline').waitFor();
    expect(await opened.faults.all()).toEqual([]);
  });

  test('filters, selects and retries dead letters, and discards them after ten seconds in which Undo works', async () => {
    await stage.park('dead-1', 'dead-2', 'dead-3', 'dead-4');
    await using opened = await openConsole(browser, url, '#/orders/letters', { clock: true });
    const { page } = opened;
    const changes = changesOf(page);
    const rows = page.getByRole('row').filter({ has: page.getByRole('checkbox', { name: /^Select key/ }) });
    await page.getByLabel('Error contains').fill('refuses dead-');
    await rows.nth(3).waitFor();
    await expect.poll(() => rows.count(), SOON).toBe(4);

    for (const key of ['dead-1', 'dead-2']) {
      stage.refused.delete(key);
      await page.getByLabel(`Select key ${key}`).check();
    }
    await button(page.getByRole('group'), 'Retry').click();
    await page.getByText('2 keys will run again, in order.').waitFor();
    await waitUntil('they are handled', () =>
      ['dead-1', 'dead-2'].every((key) => stage.timesHandled(key) === 1),
    );
    await expect.poll(() => rows.count(), SOON).toBe(2);

    const discard = async (key: string): Promise<void> => {
      await page.getByLabel(`Select key ${key}`).check();
      await button(page.getByRole('group'), 'Discard all dead letters').click();
      await button(dialog(page), 'Discard').click();
      await page.getByText(`Discarding 1 dead letter of ${key}.`).waitFor();
    };
    changes.length = 0;
    await discard('dead-3');
    await page.clock.fastForward(8_000);
    await button(page, 'Undo').click();
    await page.clock.fastForward(8_000);
    await page.getByText('live', { exact: true }).waitFor();
    expect(changes).toEqual([]);
    expect(await stage.letters('dead-3')).toBe(1);
    await discard('dead-3');
    await page.clock.fastForward(10_000);
    await page.getByText('1 key resumed after the discard.').waitFor();
    expect(changes).toEqual(['letters/discard']);
    expect(await stage.letters('dead-3')).toBe(0);

    await discard('dead-4');
    const asked = page.waitForEvent('dialog');
    void page.close({ runBeforeUnload: true });
    const question = await asked;
    expect(question.type()).toBe('beforeunload');
    const closed = page.waitForEvent('close');
    await question.accept();
    await closed;
    expect(changes).toEqual(['letters/discard']);
    expect(await stage.letters('dead-4')).toBe(1);
    expect(await opened.faults.all()).toEqual([]);
  });
});

describe('the console in an outage', () => {
  useStage('postgres', {});

  test('shows one problem with its cause, and only the keys that were stuck before', async () => {
    await stage.park('refused');
    await stage.pipeline.control.hold('kept');
    stage.isDown = true;
    await stage.outbox.insert(Array.from({ length: 23 }, (_, n) => ({ key: `victim-${String(n)}` })));
    await using opened = await openConsole(browser, url);
    const { page } = opened;
    const problems = panel(page, 'Problems').getByRole('listitem');
    await problems.getByText('Cause: TypeError: fetch failed; caused by ECONNREFUSED').waitFor(SOON);
    expect(await problems.allTextContents()).toEqual([
      expect.stringContaining('If the cause is an outage, delivery resumes by itself'),
      expect.stringMatching(/1 key parked.*press “Retry all”/),
    ]);
    await expect
      .poll(() => panel(page, 'Stuck keys').getByRole('link').allTextContents(), SOON)
      .toEqual(['refused', 'kept']);
    expect(await page.getByRole('main').textContent()).not.toMatch(/strandline |at least/);
    stage.isDown = false;
    await waitUntil('delivery resumes', () => stage.handled.length === 23);
    await button(page, 'Release kept').click();
    stage.refused.clear();
    await button(page, 'Retry dead letters: refused').click();
    await panel(page, 'Stuck keys').waitFor({ ...SOON, state: 'detached' });
    expect(await opened.faults.all()).toEqual([]);
  });
});

test('a mounted console shows the plan of a rebuild, and clears nothing until it is confirmed', async () => {
  await using own = await ConsoleStage.open('postgres');
  const pipeline = own.define('totals');
  await pipeline.start();
  const admin = await mountAdmin({
    pipelines: [pipeline],
    token: 'secret',
    path: '/ops/events',
    log: own.log,
  });
  const server = createServer(admin.handle).listen(0, '127.0.0.1');
  await once(server, 'listening');
  await own.outbox.insert([{ key: 'a' }, { key: 'b' }, { key: 'a' }]);
  await waitUntil('they are handled', () => own.handled.length === 3);

  const origin = `http://127.0.0.1:${String((server.address() as AddressInfo).port)}`;
  await using opened = await openConsole(browser, origin, 'ops/events#/totals/replays', { signedOut: true });
  const { page } = opened;
  await page.getByLabel('Token').fill('secret');
  await page.keyboard.press('Enter');
  await page.getByLabel('Key to rebuild').fill('a');
  await button(page, 'Show the plan').click();
  await dialog(page).getByText('The rebuild clears key a.').waitFor(SOON);
  await dialog(page)
    .getByRole('heading', { name: 'Rebuild the projection of totals for key a', exact: true })
    .waitFor();
  await dialog(page).getByText('The live handler then gets 2 events.').waitFor();
  await page.keyboard.press('Escape');
  await page.getByLabel('Clear and rebuild').selectOption('all');
  await button(page, 'Show the plan').click();
  await dialog(page).getByText('The live handler then gets 3 events.').waitFor(SOON);
  await dialog(page)
    .getByRole('heading', { name: 'Rebuild the projection of totals for all keys' })
    .waitFor();
  expect([own.cleared, own.handled.length]).toEqual([[], 3]);

  await button(dialog(page), 'Rebuild').click();
  await waitUntil('it is rebuilt', () => own.handled.length === 6);
  expect(own.cleared).toEqual([undefined]);
  // The page is still open and polling.
  admin.stop();
  await once(server.close(), 'close');
});

describe.each(['postgres', 'mysql'] as const)('the console on %s', (kind) => {
  useStage(kind);

  test('creates a bookmark, replays from it and shows the progress', async () => {
    await using opened = await openConsole(browser, url, '#/orders/replays');
    const { page } = opened;
    await page.getByLabel('Bookmark name').fill('before');
    await button(page, 'Create bookmark').click();
    await page.getByText('Created bookmark before.').waitFor();
    await stage.outbox.insert([{ key: 'again-1' }, { key: 'again-2' }, { key: 'again-1' }]);
    await waitUntil('they are handled', () => stage.timesHandled('again-1') === 2);

    await button(page, 'Replay from before').click();
    expect(await page.getByLabel('Start after').inputValue()).toBe('before');
    await button(panel(page, 'Start a replay'), 'Replay').click();
    await button(dialog(page), 'Replay').click();
    const replay = panel(page, 'Replays').getByRole('listitem');
    await replay.getByText('completed').waitFor(SOON);
    await replay.getByText(/^3 events, /).waitFor();
    expect(await page.getByRole('progressbar').getAttribute('value')).toBe('1');
    const replayed = stage.handled.filter((one) => one.replay).map(({ key }) => key);
    expect(replayed.toSorted()).toEqual(['again-1', 'again-1', 'again-2']);

    await page.goto('/#/orders/key?key=again-1');
    const recorded = panel(page, 'Timeline');
    await recorded.getByText('delivered').nth(1).waitFor(SOON);
    await button(recorded, 'Replay these events').click();
    await button(dialog(page), 'Replay').click();
    const replayedKeys = (): string[] => stage.handled.filter((one) => one.replay).map(({ key }) => key);
    await waitUntil('the key is replayed', () => replayedKeys().length >= 5);
    expect(replayedKeys().slice(3)).toEqual(['again-1', 'again-1']);
    expect(await opened.faults.all()).toEqual([]);
  });

  test('shows payloads and keys with markup, control characters or great length as text', async () => {
    const odd = kind === 'mysql' ? 'nul\u0000end' : `long-${'x'.repeat(60_000)}`;
    const keys = ['<img src=x onerror=alert(3)>', 'invoice\u202efdp.exe', odd];
    await stage.breakDown(...keys);
    const parked = `${HOSTILE} parked`;
    await stage.park(parked);
    await using opened = await openConsole(browser, url, '#/orders/keys?list=failing');
    const { page } = opened;
    const dialogs: string[] = [];
    page.on('dialog', (one) => {
      dialogs.push(one.message());
      void one.dismiss();
    });
    const seen = [
      '<img src=x onerror=alert(3)>',
      'invoice\\u202efdp.exe',
      kind === 'mysql' ? 'nul\\u0000end' : 'long-xxx',
    ];
    for (const text of seen) {
      await page.getByRole('link', { name: text }).first().click();
      await page.getByRole('heading', { level: 1 }).getByText(text).waitFor();
      await button(page.getByRole('main'), 'Payload', false).click();
      await page.locator('pre').getByText(HOSTILE.replaceAll('"', '\\"')).waitFor();
      expect(await fitsOnPhone(page)).toBe(true);
      await page.goBack();
    }
    await page
      .getByRole('link', { name: seen[2] ?? '' })
      .first()
      .click();
    await panel(page, 'Timeline').waitFor();
    stage.broken.delete(odd);
    await page.getByRole('button', { name: /^Retry now: / }).click();
    await waitUntil('it is handled', () => stage.timesHandled(odd) === 1);

    await page.getByRole('link', { name: 'Dead letters', exact: true }).click();
    await page.getByRole('button', { name: /^Open the dead letter/ }).click();
    await page.getByText('Full error').click();
    await page.locator('pre').getByText(`the carrier refuses ${parked}`).waitFor();
    await page.getByRole('button', { name: /^Show the payload/ }).click();
    await page.locator('.payload pre').getByText(HOSTILE.replaceAll('"', '\\"')).waitFor();
    expect(await fitsOnPhone(page)).toBe(true);
    expect(dialogs).toEqual([]);
    expect(await page.locator('main img, main script').count()).toBe(0);
    expect(await opened.faults.all()).toEqual([]);
  });
});

/** A live list of the routes to which the page has posted, other than for a plan. */
function changesOf(page: Page): string[] {
  const changes: string[] = [];
  page.on('request', (request) => {
    if (request.method() === 'POST' && request.postData()?.includes('"dryRun"') !== true)
      changes.push(request.url().replace(/.*\/pipelines\/orders\//, ''));
  });
  return changes;
}

test('shows the outage of one group as one problem, and lists the group', async () => {
  await using own = await ConsoleStage.open('postgres');
  const pipeline = own.define('orders', { groups: { by: ({ key }) => key.split('-')[0] }, retry: {} });
  const admin = await own.serve({ pipelines: [pipeline] });
  await pipeline.start();
  const keys = Array.from({ length: 40 }, (_, n) => `acme-${String(n)}`);
  for (const key of keys) own.broken.add(key);
  await own.outbox.insert([...keys, 'globex-1'].map((key) => ({ key })));
  await using opened = await openConsole(browser, admin.url);
  const { page } = opened;
  await page.getByText('Handler calls keep failing for 1 group.').waitFor(SOON);
  const row = panel(page, 'Groups with a backlog: 1').getByRole('row').filter({ hasText: 'acme' });
  expect((await row.getByRole('cell').allTextContents()).slice(0, 3)).toEqual(['acme', 'outage', '40']);
  expect(await page.getByRole('listitem').filter({ hasText: 'acme-' }).count()).toBe(0);
});

test('a key shows what each pipeline has done with its events', async () => {
  await using own = await ConsoleStage.open('postgres');
  const mails = own.define('mails', { handle: route({}, { unknown: 'ignore' }) });
  const admin = await own.serve({ pipelines: [own.pipeline, mails] });
  await own.pipeline.start();
  await mails.start();
  await own.breakDown('order-7');
  own.broken.clear();
  await own.pipeline.retryAll();
  await using opened = await openConsole(browser, admin.url, '#/mails/key?key=order-7');
  const story = panel(opened.page, 'All consumers');
  await story.getByText(/^First failed .+, 4 attempts$/).waitFor(SOON);
  await story.getByText('Last error: TypeError: the carrier answered 503 after 3 s').waitFor();
  await story.getByText(/^Operator: retry, /).waitFor();
  expect(await story.locator('.badge').allTextContents()).toEqual(['delivered', 'ignored']);
  expect(await fitsOnPhone(opened.page)).toBe(true);
});
