import { ADMIN_TOKEN, testBrowser, waitUntil, type TestBrowser } from '@strandline/test-kit';
import type { Page } from 'playwright-core';
import { PermanentError, type Pipeline } from 'strandline';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { button, dialog, openConsole, panel, SOON } from './console-page.js';
import { ConsoleStage } from './console-stage.js';

let browser: TestBrowser;
beforeAll(async () => {
  browser = await testBrowser();
});
afterAll(() => browser[Symbol.asyncDispose]());

/** A projection that counts the events of each key. */
class Counts {
  readonly rows = new Map<string, number>();
  /** In a rebuild, the handler fails on the second event of this key. */
  failsAt: string | null = null;
  /** A replayed event waits for this once the key has that many. */
  waits: { readonly at: number; readonly until: Promise<void> } | null = null;
  readonly pipeline: Pipeline;

  constructor(stage: ConsoleStage) {
    this.pipeline = stage.define('counts', {
      onReplayStart: ({ key }) => this.rows.delete(key ?? expect.fail('All keys were cleared.')),
      handle: async ({ key }, { replayRun }) => {
        const count = this.rows.get(key) ?? 0;
        if (replayRun && key === this.failsAt && count === 1) throw new PermanentError('no such currency');
        if (replayRun && count === this.waits?.at) await this.waits.until;
        this.rows.set(key, count + 1);
      },
    });
  }

  static async start(stage: ConsoleStage, keys: readonly string[]): Promise<Counts> {
    const counts = new Counts(stage);
    await counts.pipeline.start();
    await counts.pipeline.bookmark('first');
    await stage.outbox.insert(keys.map((key) => ({ key })));
    const last = keys.at(-1) ?? '';
    await waitUntil('they are recorded', async () => {
      const total = [...counts.rows.values()].reduce((sum, count) => sum + count, 0);
      return total === keys.length && ((await counts.pipeline.history?.ofKey(last))?.events.length ?? 0) > 0;
    });
    return counts;
  }
}

async function planRebuild(page: Page, key: string): Promise<void> {
  await page.getByLabel('Key to rebuild').fill(key);
  await button(page, 'Show the plan').click();
}

test.each(['postgres', 'mysql'] as const)(
  'on %s, plans and results stay true after a failed rebuild',
  async (kind) => {
    await using stage = await ConsoleStage.open(kind);
    const counts = await Counts.start(stage, ['502', '502', '502', '503']);
    const { url } = await stage.serve({ pipelines: [counts.pipeline] });
    await using opened = await openConsole(browser, url, '#/counts/replays');
    const { page } = opened;
    const rows = panel(page, 'Replays').getByRole('listitem');

    counts.failsAt = '502';
    await planRebuild(page, '502');
    await dialog(page).getByText('The rebuild clears key 502.').waitFor(SOON);
    await button(dialog(page), 'Rebuild').click();
    await rows.getByText('Key 502: no such currency').waitFor(SOON);
    await rows.getByText('rebuild of key 502').waitFor();

    for (const [index, choice] of ['continue', 'restart'].entries()) {
      await page.getByLabel('If one is unfinished').selectOption(choice);
      await planRebuild(page, '503');
      await page.getByText('It holds the key "502".').nth(index).waitFor(SOON);
    }
    const refusal = await page.getByText('It holds the key').last().innerText();
    expect(refusal).toContain('with the key 502');
    expect(refusal).not.toMatch(/--|digest|strandline /);
    await planRebuild(page, '502');
    await dialog(page).getByText('counts-replay is unfinished, and is discarded.').waitFor(SOON);
    await page.keyboard.press('Escape');
    expect(await rows.allInnerTexts()).toEqual([expect.stringContaining('failed')]);

    await page.goto('/#/counts/health');
    await button(page, 'Abandon the replay counts-replay').click();
    await dialog(page).getByText('Live events of key 502 run again').waitFor();
    expect((await counts.pipeline.control.controls()).held.map(({ key }) => key)).toEqual([
      'replay:counts-replay:502',
    ]);
    await button(dialog(page), 'Abandon').click();
    await page.getByText('counts-replay is abandoned.').waitFor(SOON);
    await page.goto('/#/counts');
    await page.getByText('may have left keys half rebuilt').first().waitFor(SOON);

    counts.failsAt = null;
    await page.goto('/#/counts/health');
    await button(page, 'Rebuild 502').click();
    await dialog(page).getByText('The live handler then gets 3 events.').waitFor(SOON);
    await button(dialog(page), 'Rebuild').click();
    await page.getByText('Nothing is paused or held.').waitFor(SOON);
    expect(Object.fromEntries(counts.rows)).toEqual({ 502: 3, 503: 1 });
    // A plan's token has its keys.
    const audit = await (
      await fetch(`${url}/api/v1/audit`, { headers: { authorization: `Bearer ${ADMIN_TOKEN}` } })
    ).text();
    expect([audit.includes('"planned":true'), audit.includes('token')]).toEqual([true, false]);
  },
);

test('a replay is refused with the form of the rebuild, and shows its progress in events', async () => {
  await using stage = await ConsoleStage.open('postgres');
  const counts = await Counts.start(stage, Array<string>(120).fill('7'));
  const { url } = await stage.serve({ pipelines: [counts.pipeline] });
  await using opened = await openConsole(browser, url, '#/counts/replays');
  const { page } = opened;
  const form = panel(page, 'Start a replay');
  expect(await button(page, 'Show the plan').isDisabled()).toBe(true);

  const answer = page.waitForResponse((response) => response.request().method() === 'POST');
  await button(form, 'Replay').click();
  expect((await answer).status()).toBe(409);
  await page.getByText(/use “Rebuild a projection” .* with all keys/).waitFor(SOON);

  await form.getByLabel('Only this key').fill('7');
  await button(page, 'Replay from first').click();
  await form.getByLabel('Start after').waitFor();
  expect(await form.getByLabel('Only this key').inputValue()).toBe('7');
  await form.getByLabel('If events are missing').selectOption('allow');
  await button(form, 'Replay').click();
  await dialog(page).getByText('gets 120 events of key 7 again. Nothing is cleared.').waitFor(SOON);
  expect(counts.rows.get('7')).toBe(120);

  let proceed = (): void => undefined;
  counts.waits = { at: 139, until: new Promise((resolve) => (proceed = resolve)) };
  await button(dialog(page), 'Replay').click();
  const row = panel(page, 'Replays').getByRole('listitem');
  await row.getByText('19 of 120 events').waitFor(SOON);
  await row.getByText('replay of key 7').waitFor();
  expect(Number(await row.getByRole('progressbar').getAttribute('value'))).toBeCloseTo(19 / 120);
  proceed();
  await row.getByText('completed').waitFor(SOON);
});
