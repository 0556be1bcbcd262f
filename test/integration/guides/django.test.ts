import { runSql, waitUntil } from '@strandline/test-kit';
import pg from 'pg';
import { expect, test } from 'vitest';
import { readPage } from '../../docs/pages.js';
import { missingLine } from '../../docs/shown-output.js';
import { commandsOf } from '../packaging/package/doc-shell.js';
import { expectWebhookRebuilds } from '../shared/remote-rebuilds.js';
import type { StrandlineCommand } from '../shared/strandline-command.js';
import { Compose } from './compose.js';

const README = readPage('examples/django/README.md');
const timeout = 480_000;

/** The words of the README's command that follow this beginning. */
function argumentsOf(beginning: string): string[] {
  const line = commandsOf(README.blocks).find((one) => one.startsWith(`docker compose ${beginning} `));
  return (line ?? expect.fail(beginning)).split(' ').slice(2 + beginning.split(' ').length);
}

async function succeeds(command: StrandlineCommand): Promise<void> {
  expect(await command.exitCode(), command.stdout + command.stderr).toBe(0);
}

test(
  'the Django example applies each event once and in order, through kills and rebuilds',
  { timeout },
  async () => {
    await using compose = new Compose();
    await compose.up();
    const process = (name: string): StrandlineCommand => compose.processes.get(name) ?? expect.fail(name);
    const query = (text: string) => runSql(compose.variable('web', 'DATABASE_URL'), text);
    const count = async (table: string): Promise<number> =>
      Number((await query(`select count(*) as n from ${table}`))[0]?.['n']);
    /** The oracle reads only the shop's tables: an order's timeline must be its versions 1, 2, 3. */
    const expectTimelines = async (orders: number): Promise<void> => {
      const isComplete = async (): Promise<boolean> => (await count('shop_timelineentry')) >= orders * 3;
      await waitUntil('every event has its effect', isComplete, { everyMs: 100, deadlineMs: 120_000 });
      const timelines = await query(
        `select (select string_agg(version || ' ' || type, ', ' order by id) from shop_timelineentry where "order" = o.id::text) as entries
       from shop_order o`,
      );
      expect(timelines).toEqual(
        Array.from({ length: orders }, () => ({ entries: '1 order.placed, 2 order.paid, 3 order.shipped' })),
      );
    };

    await process('web').says('order.shipped');
    const shown = README.blocks.find(({ language }) => language === 'text')?.text ?? '';
    expect(missingLine(shown.replaceAll(/^web-1 +\| /gm, ''), process('web').stderr)).toBeUndefined();
    const page = await fetch(compose.local('http://web:8000/orders/1/timeline'));
    expect(await page.json()).toEqual(['order.placed', 'order.paid', 'order.shipped']);
    await succeeds(compose.run('migrate', ['python', 'manage.py', 'makemigrations', '--check']));

    const buy = argumentsOf('run --rm --no-deps customer');
    let orders = 1;
    for (const [victim, other] of [
      ['web', 'strandline'],
      ['strandline', 'web'],
    ] as const) {
      // Effects wait for this lock, so the kill finds requests in their transactions.
      await using lock = await lockTimelines(compose.variable('web', 'DATABASE_URL'));
      await succeeds(compose.run('customer', buy));
      await lock.isWaitedFor();
      await process(victim).kill();
      await lock.release();
      await succeeds(compose.run('customer', buy));
      compose.start(victim);
      orders += 2 * Number(buy.at(-1));
      await expectTimelines(orders);
      expect(process(other).child.exitCode).toBeNull();
    }

    await query(`update shop_timelineentry set type = 'wrong' where "order" = '1'`);
    await succeeds(compose.run('strandline', argumentsOf('exec strandline strandline')));
    await expectTimelines(orders);
    await query("update shop_timelineentry set type = 'wrong'");
    const during = compose.run('customer', buy);
    await Promise.all([succeeds(compose.run('strandline', ['rebuild', '--yes'])), succeeds(during)]);
    await expectTimelines(orders + Number(buy.at(-1)));

    // As at a second docker compose up
    await succeeds(compose.start('setup'));
    await succeeds(compose.run('strandline', ['verify']));
  },
);

test(
  "the Django example's receiver withstands late and repeated requests of rebuilds",
  { timeout },
  async () => {
    await using compose = new Compose();
    await compose.up();
    await compose.processes.get('web')?.says('order.shipped');
    const variable = (name: string): string => compose.variable('strandline', name);
    await expectWebhookRebuilds(variable('WEBHOOK_URL'), variable('WEBHOOK_SECRET'), async (key) => {
      const text = `select version, id::int as mark from shop_timelineentry where "order" = '${key}' order by id`;
      return (await runSql(compose.variable('web', 'DATABASE_URL'), text)) as never;
    });
  },
);

async function lockTimelines(url: string) {
  const client = new pg.Client({ connectionString: url });
  await client.connect();
  await client.query('begin; lock table shop_timelineentry');
  const waiting = "select from pg_locks where not granted and relation = 'shop_timelineentry'::regclass";
  return {
    isWaitedFor: () => waitUntil('an effect waits', async () => (await client.query(waiting)).rowCount !== 0),
    release: () => client.query('commit'),
    [Symbol.asyncDispose]: () => client.end(),
  };
}
