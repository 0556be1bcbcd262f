/**
 * What `npm run screenshots` runs: takes the pictures of the console that the docs show. A shop with a few hundred orders runs
 * for two minutes on a Postgres of its own, some of them in trouble, and a browser looks at it.
 *
 * Keys are the same at each run, and so are the times by the clock: each run begins at three in the morning.
 */
import { mkdir, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { build, install, requireNode, root, say } from './prepare.mjs';

requireNode();
await install();
await build(['@strandline/demo', '@strandline/test-kit']);
const { openShop } = await import('./screenshots/shop.mjs');
const { testBrowser } = await import('../test/kit/dist/index.js');

const FOLDER = path.join(root, 'docs', 'images');
/** Milliseconds until the charts have something to show. */
const RUN = 80_000;
const NIGHT = Date.parse('2026-03-08T03:00:00Z');

const OVERVIEW = '#/order-mails/overview';
/** A picture each: its address, and what is done there first. */
const PICTURES = [
  { name: 'overview', at: OVERVIEW, viewport: { width: 1280, height: 1270 } },
  { name: 'key', at: '#/order-mails/key?key=58', first: showPayload },
  {
    name: 'outage',
    at: OVERVIEW,
    viewport: { width: 1280, height: 800 },
    before: (shop) => shop.breakDown(),
  },
];

say(`Running the demo shop for ${String(RUN / 1_000)} seconds …`);
const startedAt = Date.now();
await mkdir(FOLDER, { recursive: true });
{
  await using shop = await openShop();
  await shop.run(startedAt + RUN);
  await using browser = await testBrowser();
  for (const { before, viewport = { width: 1280, height: 1000 }, ...picture } of PICTURES) {
    await before?.(shop);
    await using opened = await browser.open({ origin: shop.url, viewport });
    await take(picture, opened, shop.token);
  }
}
say(`Saved the screenshots in ${path.relative(root, FOLDER)}.`);

async function take({ name, at, first }, { page, faults }, token) {
  await page.addInitScript(shiftClock, NIGHT - startedAt);
  await page.goto(`/${at}${at.includes('?') ? '&' : '?'}token=${token}`);
  await page.locator('h1').waitFor();
  await first?.(page);
  // Charts and lists are filled by the second look.
  await delay(2_500);
  await page.evaluate(() => document.activeElement?.blur());
  const picture = await page.screenshot({ scale: 'css' });
  await writeFile(path.join(FOLDER, `${name}.png`), picture);
  const wrong = await faults.all();
  if (wrong.length > 0) throw new Error(`The console reported errors at ${at}:\n${wrong.join('\n')}`);
  say(`${name}.png, ${String(Math.round(picture.length / 1_000))} kB`);
}

/** In the page: moments by the clock are told as if the shop had opened at the same time each night. */
function shiftClock(shift) {
  const { get } = Object.getOwnPropertyDescriptor(Intl.DateTimeFormat.prototype, 'format');
  Object.defineProperty(Intl.DateTimeFormat.prototype, 'format', {
    get() {
      const format = get.call(this);
      return (date) => format(Number(date) + shift);
    },
  });
}

async function showPayload(page) {
  await page
    .getByRole('button', { name: /^Show the payload/ })
    .first()
    .click();
}
