import { runSql, sourceKinds, testOutbox, waitUntil } from '@strandline/test-kit';
import { prometheusMetrics } from 'strandline/metrics';
import { describe, expect, test } from 'vitest';
import { InitFolder } from '../shared/init-folder.js';
import { OUTBOX_COLUMNS } from '../shared/init-services.js';

const BURST = 600;

class Tenants extends InitFolder {
  isDown = true;
  running = 0;
  mostAtOnce = 0;
  #rows = 0;

  constructor(readonly adminUrl: string) {
    super();
  }

  async init(): Promise<void> {
    await runSql(this.adminUrl, `create table orders_outbox ${OUTBOX_COLUMNS}`);
    const flags = ['--url', this.adminUrl, '--table', 'orders_outbox', '--key', 'k', '--apply'];
    expect(await this.runInit(...flags)).toMatchObject({ code: 0 });
    const groups = 'groups: { by: ({ payloadText }) => JSON.parse(payloadText).tenant, concurrency: 4 }';
    this.edit('handle(event', `${groups}, window: { events: 200 }, $&`);
    this.edit(/(async )?handle\(event.*\{/, `async handle(event) { await ${this.self}.call(event);`);
  }

  /** Two events for each key. */
  async write(tenant: string, count: number): Promise<void> {
    const rows = Array.from({ length: count }, (_, n) => {
      this.#rows += 1;
      return `(${String(this.#rows)}, '${tenant}-${String(n >> 1)}', '{"tenant":"${tenant}"}')`;
    });
    await runSql(this.adminUrl, `insert into orders_outbox values ${rows.join()}`);
  }

  async call({ key }: { key: string }): Promise<void> {
    if (!key.startsWith('acme')) return;
    this.running += 1;
    this.mostAtOnce = Math.max(this.mostAtOnce, this.running);
    await new Promise(setImmediate);
    this.running -= 1;
    if (this.isDown) throw new Error('no route to acme');
  }
}

describe.each(sourceKinds)('%s: with the config of init and groups', (kind) => {
  test(
    "one tenant's outage is one problem, delays no other, and ends by itself",
    { timeout: 180_000 },
    async () => {
      await using database = await testOutbox(kind);
      await using shop = new Tenants(database.url);
      await shop.init();
      const pipeline = await shop.start();
      await shop.write('acme', BURST);
      await shop.write('globex', 2);
      await shop.untilHandled(2);
      await waitUntil(
        'the burst has been read',
        () => pipeline.status().paused === null && pipeline.status().overflowing > 0,
      );
      expect(pipeline.status().breaker?.openings).toBe(0);

      await waitUntil('it is reported', async () =>
        (await shop.command('status')).stdout.includes('1 group (acme)'),
      );
      const { code, stdout } = await shop.command('status');
      expect([code, stdout.match(/^ {2}! /gm)?.length], stdout).toEqual([1, 1]);
      expect(stdout).toMatch(/acme +outage/);
      expect(stdout).toContain('Cause: Error: no route to acme');
      const metrics = prometheusMetrics({ pipelines: [pipeline] });
      const { body } = await metrics.render();
      metrics.close();
      expect(body).toMatch(/^strandline_groups\{.*state="failing"\} 1$/m);
      expect(body).toMatch(/^strandline_group_backlog_events\{.*group="acme"\} [1-9]/m);
      expect(body).toMatch(/^strandline_group_oldest_age_seconds\{.*group="acme"\} /m);

      // The next owner finds the keys in the table, and does not know their group.
      await shop.stop();
      await shop.start();
      await shop.write('globex', 2);
      await shop.untilHandled(4);
      shop.isDown = false;
      await shop.untilHandled(BURST + 4);
      const inOrder = shop.handled.toSorted((a, b) => Number(a.id) - Number(b.id));
      const byKey = (events: typeof inOrder) =>
        events.toSorted((a, b) => a.key.localeCompare(b.key)).map(({ id }) => id);
      expect(byKey(shop.handled)).toEqual(byKey(inOrder));
      expect([new Set(byKey(inOrder)).size, shop.mostAtOnce]).toEqual([BURST + 4, 4]);
      expect(shop.log.has('failed permanently')).toBe(false);
    },
  );
});
