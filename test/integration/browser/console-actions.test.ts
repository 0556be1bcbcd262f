import {
  adminFetch,
  testBrowser,
  waitUntil,
  type DatabaseKind,
  type TestBrowser,
  type TestPage,
} from '@strandline/test-kit';
import type { Locator, Page } from 'playwright-core';
import type { DeadLetterClient } from 'strandline';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { button, dialog, openConsole, panel, SOON } from './console-page.js';
import { ConsoleStage } from './console-stage.js';

let browser: TestBrowser;
beforeAll(async () => {
  browser = await testBrowser();
});
afterAll(() => browser[Symbol.asyncDispose]());

let stage: ConsoleStage;
let url: string;
let letters: DeadLetterClient;
let lastId = 0;

function useStage(kind: DatabaseKind): void {
  beforeAll(async () => {
    stage = await ConsoleStage.open(kind);
    ({ url } = await stage.serve());
    await stage.pipeline.start();
    letters = stage.pipeline.deadLetters ?? expect.fail();
  });
  afterAll(() => stage[Symbol.asyncDispose]());
}

/** Commits one transaction, with an event for each character. The handler refuses those marked `x`. */
async function write(key: string, pattern: string): Promise<string[]> {
  const rows = pattern.split('').map((mark) => ({ key, id: String((lastId += 1)), mark }));
  for (const { id, mark } of rows) if (mark === 'x') stage.refusedIds.add(id);
  await stage.outbox.insert(rows.map(({ id }) => ({ id, key })));
  return rows.map(({ id }) => id);
}

async function idsOf(key: string, state: 'waiting' | 'skipped'): Promise<string[]> {
  return (await letters.list({ key, state }, { limit: 1_000 })).map(({ event }) => event.id);
}

async function untilParked(key: string, count: number): Promise<void> {
  await waitUntil('the key is parked', async () => {
    const [waiting] = await letters.waitingKeys([key]);
    return waiting?.letters === count && waiting.releaseAt === null;
  });
}

/** A key whose first event was skipped, and which is parked at its second. */
async function withSkipped(key: string): Promise<string[]> {
  const ids = await write(key, 'xx');
  await untilParked(key, 2);
  await letters.skip(key);
  await untilParked(key, 1);
  return ids;
}

const handledOf = (key: string): string[] =>
  stage.handled.filter((one) => one.key === key).map(({ id }) => id);
const open = (hash: string): Promise<TestPage> =>
  openConsole(browser, url, `#/orders/${hash}`, { clock: true });
const states = (page: Page): Locator => panel(page, 'Timeline').locator('.badge');

async function press(page: Page, key: string, action: string): Promise<void> {
  await page.getByLabel(`Select key ${key}`).first().check(SOON);
  await button(page.getByRole('group'), action).click();
}

/** Confirms the dialog, and returns a function that ends the ten seconds in which Undo works. */
async function confirm(page: Page, action: string): Promise<() => Promise<void>> {
  await button(dialog(page), action).click();
  await button(page, 'Undo').last().waitFor();
  return () => page.clock.fastForward(10_000);
}

describe.each(['postgres', 'mysql'] as const)('on %s', (kind) => {
  useStage(kind);

  test('a discard takes only what its plan showed, and is refused after a retry', async () => {
    const [, second] = await withSkipped('731');
    await using opened = await open('letters?state=skipped');
    const { page } = opened;
    await press(page, '731', 'Discard all dead letters');
    await dialog(page).getByText('Key 731: 1 skipped', { exact: true }).waitFor();
    await (
      await confirm(page, 'Discard')
    )();
    await page.getByText('Discarded 1 dead letter of 731.', { exact: true }).waitFor(SOON);
    expect([await idsOf('731', 'skipped'), await idsOf('731', 'waiting')]).toEqual([[], [second]]);

    await page.getByLabel('State').selectOption('unresolved');
    await press(page, '731', 'Discard all dead letters');
    const elapse = await confirm(page, 'Discard');
    const later = await write('731', '.');
    await untilParked('731', 2);
    await elapse();
    await page.getByText('1 key resumed after the discard.').waitFor(SOON);
    await expect.poll(() => handledOf('731'), SOON).toEqual(later);
    await page.goto('/#/orders/key?key=731');
    await expect
      .poll(() => states(page).allTextContents(), SOON)
      .toEqual(['discarded', 'discarded', 'delivered']);

    const retried = await write('732', 'x.');
    await untilParked('732', 2);
    await page.goto('/#/orders/letters');
    await press(page, '732', 'Discard all dead letters');
    const elapseAgain = await confirm(page, 'Discard');
    stage.refusedIds.clear();
    await letters.retry({ key: '732' });
    await expect.poll(() => handledOf('732'), SOON).toEqual(retried);
    await elapseAgain();
    await page.getByText(/The plan no longer holds/).waitFor(SOON);
    expect(await page.getByText(/Discarded .* of 732/).count()).toBe(0);
  });

  test('the timeline of a long transaction is in commit order, and its key keeps the Retry button', async () => {
    const ids = await write('long', `x${'.'.repeat(129)}`);
    await untilParked('long', 130);
    await waitUntil(
      'they are recorded',
      async () => (await stage.pipeline.history?.ofKey('long'))?.more === true,
    );
    await using opened = await open('key?key=long');
    const { page } = opened;
    const listed = panel(page, 'Timeline').locator('td[data-label="Id"]');
    await expect.poll(() => listed.allTextContents(), SOON).toEqual(ids);

    // The handled dead letters stay in the table while an event of another key holds back the offset.
    await stage.pipeline.control.hold('anchor');
    await write('anchor', '.');
    await write('again', `x${'.'.repeat(59)}x`);
    await untilParked('again', 61);
    stage.refusedIds.delete(String(lastId - 60));
    await letters.retry({ key: 'again' });
    await untilParked('again', 1);
    expect(await letters.list({ key: 'again', state: 'handled' })).toHaveLength(60);
    await page.goto('/#/orders/key?key=again');
    await button(page, 'Retry dead letters: again').waitFor(SOON);
    await panel(page, 'Current state').getByText('Waiting dead letters1', { exact: true }).waitFor();
  });
});

describe('the console', () => {
  useStage('postgres');

  test('retries only waiting events, unless the operator names skipped ones', async () => {
    const [[skipped, ticked], [, listed]] = [await withSkipped('ticked'), await withSkipped('listed')];
    stage.refusedIds.clear();
    await using opened = await open('letters');
    const { page } = opened;
    await press(page, 'ticked', 'Retry');
    await page.getByText('1 key will run again, in order.').waitFor();
    await expect.poll(() => handledOf('ticked'), SOON).toEqual([ticked]);
    await page.getByLabel('State').selectOption('waiting');
    await button(page, 'Retry all').click();
    await expect.poll(() => handledOf('listed'), SOON).toEqual([listed]);

    await waitUntil('the key is live', () => stage.pipeline.status().parked === 0);
    await stage.breakDown('listed');
    await page.goto('/#/orders/key?key=listed');
    await button(page, 'Park listed').click();
    await button(dialog(page), 'Park').click();
    await page.getByText('listed is parked.').waitFor();
    stage.broken.clear();
    await button(page, 'Undo').click();
    await waitUntil('it is delivered', async () => (await idsOf('listed', 'waiting')).length === 0);
    expect((await letters.counts()).skipped).toBe(2);

    await page.goto('/#/orders/letters?state=skipped');
    await press(page, 'ticked', 'Retry skipped events');
    await dialog(page).getByRole('heading', { name: 'Deliver 1 skipped event out of order' }).waitFor();
    await button(dialog(page), 'Retry').click();
    await page.getByText('1 skipped event will be delivered out of order.').waitFor();
    await expect.poll(() => handledOf('ticked'), SOON).toEqual([ticked, skipped]);
    expect(await opened.faults.all()).toEqual([]);
  });

  test('ends a selection with its action', async () => {
    const first = await write('731', 'x');
    await write('732', 'x');
    await untilParked('731', 1);
    await untilParked('732', 1);
    await using opened = await open('letters');
    const { page } = opened;
    await press(page, '731', 'Skip first dead letter');
    await dialog(page)
      .getByText(`Key 731: event ${String(first)}`)
      .waitFor();
    await confirm(page, 'Skip');
    await press(page, '732', 'Discard all dead letters');
    await dialog(page).getByRole('heading', { name: 'Discard 1 dead letter of 732' }).waitFor();
    await (
      await confirm(page, 'Discard')
    )();
    await page.getByText('Discarded 1 dead letter of 732.').waitFor(SOON);
    await expect.poll(() => idsOf('731', 'skipped'), SOON).toEqual(first);
  });

  test("offers no Undo for a colleague's hold", async () => {
    await using opened = await open('key?key=disputed');
    const { page } = opened;
    await button(page, 'Hold disputed').click();
    await stage.pipeline.control.hold('disputed', { by: 'grace' });
    await button(dialog(page), 'Hold').click();
    await page.getByText('disputed was already held by grace.').waitFor();
    expect(await button(page, 'Undo').count()).toBe(0);
  });

  test('shows that a page is loading, and says in words that a key is empty', async () => {
    // A page that has had its answer is not loading.
    await using opened = await open('keys');
    const { page } = opened;
    await page.route(/\/orders\/(letters|key)\?/, () => undefined);
    for (const hash of ['letters?state=waiting', 'key?key=any']) {
      await page.goto(`/#/orders/${hash}`);
      await page.getByText('Loading …').waitFor(SOON);
    }
    const response = await adminFetch(`${url}/api/v1/pipelines/orders/key?key=`);
    expect(await response.json()).toMatchObject({ problem: 'Invalid request: key is empty.' });
  });
});

test('keys that have overflowed stay in the lists of failing and held keys', async () => {
  await using own = await ConsoleStage.open('postgres');
  // In so small a window, waiting keys overflow within seconds.
  const pipeline = own.define('orders', { window: { events: 4 } });
  const admin = await own.serve({ pipelines: [pipeline] });
  await pipeline.start();
  await pipeline.control.hold('kept');
  for (const key of ['bad-1', 'bad-2']) own.broken.add(key);
  await own.outbox.insert(['bad-1', 'bad-2', 'kept', 'kept', 'fine'].map((key) => ({ key })));
  await waitUntil('they have overflowed', async () => {
    const { retryingStored, strands } = pipeline.details();
    return retryingStored === 2 && strands === 0 && (await pipeline.deadLetters?.counts())?.waiting === 4;
  });
  await using opened = await openConsole(browser, admin.url, '#/orders/keys?list=failing');
  const { page } = opened;
  const listed = (): Promise<string[]> => page.locator('table.keys').getByRole('link').allTextContents();
  await expect.poll(async () => (await listed()).toSorted(), SOON).toEqual(['bad-1', 'bad-2']);
  await page.getByRole('link', { name: 'Held', exact: true }).click();
  await expect.poll(listed, SOON).toEqual(['kept']);
  await page.goto('/#/orders/keys?list=oldest&search=bad-2');
  await expect.poll(listed, SOON).toEqual(['bad-2']);
  own.broken.clear();
  await button(page, 'Retry now: bad-2').click();
  await waitUntil('it is delivered', () => own.timesHandled('bad-2') === 1);

  await page.goto('/#/orders/letters?key=kept');
  await page.getByRole('row').getByText('held', { exact: true }).first().waitFor(SOON);
  await press(page, 'kept', 'Retry');
  await page
    .getByText('1 key is held. Nothing of a held key runs until you release it.', { exact: true })
    .waitFor();
  expect(await opened.faults.all()).toEqual([]);
});
