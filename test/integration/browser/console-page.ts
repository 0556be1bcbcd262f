import type { Locator, Page } from 'playwright-core';
import { ADMIN_TOKEN, type TestBrowser, type TestPage, type TestPageOptions } from '@strandline/test-kit';

/** What an operator waits at most before they see what is wrong. */
export const SOON = { timeout: 10_000 };

const PHONE = { width: 360, height: 740 };
const DESK = { width: 1280, height: 720 };

export interface ConsoleOptions extends Omit<TestPageOptions, 'origin'> {
  /** The page's time can be moved on. */
  readonly clock?: boolean;
  /** The link has no token, so the page asks for one. */
  readonly signedOut?: boolean;
}

/** Opens the console of a process in a window of its own. */
export async function openConsole(
  browser: TestBrowser,
  origin: string,
  hash = '#/',
  { clock = false, signedOut = false, ...options }: ConsoleOptions = {},
): Promise<TestPage> {
  const opened = await browser.open({ origin, ...options });
  if (clock) await opened.page.clock.install();
  await pollSteadily(opened.page);
  await opened.page.goto(
    signedOut ? `/${hash}` : `/${hash}${hash.includes('?') ? '&' : '?'}token=${ADMIN_TOKEN}`,
  );
  return opened;
}

/**
 * The page pauses for 20 times as long as its responses take, so on a busy machine two responses of half a second would use up `SOON`.
 * This stops the stopwatch. Call it after installing a clock, which replaces `performance`.
 */
export async function pollSteadily(page: Page): Promise<void> {
  await page.addInitScript('performance.now = () => 0');
}

export function heading(page: Page, name: string): Locator {
  return page.getByRole('heading', { level: 1, name });
}

export function button(within: Page | Locator, name: string, exact = true): Locator {
  return within.getByRole('button', { name, exact });
}

export function panel(page: Page, name: string): Locator {
  return page.getByRole('region', { name, exact: true });
}

export function dialog(page: Page): Locator {
  return page.getByRole('dialog');
}

/** Whether the page is as narrow as a phone where it can be: nothing has to be moved sideways to be read. */
export async function fitsOnPhone(page: Page): Promise<boolean> {
  await page.setViewportSize(PHONE);
  const fits = await page.evaluate<boolean>('document.documentElement.scrollWidth <= innerWidth');
  await page.setViewportSize(DESK);
  return fits;
}
