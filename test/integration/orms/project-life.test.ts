import { existsSync, readFileSync } from 'node:fs';
import { startRedis } from '@strandline/servers';
import { waitUntil } from '@strandline/test-kit';
import { expect, onTestFinished, test } from 'vitest';
import { readPage } from '../../docs/pages.js';
import { environmentServer } from '../shared/environment-server.js';
import { StrandlineCommand, type CommandOptions } from '../shared/strandline-command.js';
import { AppFolder } from './outbox-libraries/orm-apps.js';

const CONFIG = 'strandline.config.ts';
const DOTENV = ['--dotenv', '.env.strandline'];
const JITI = new URL('../../../node_modules/.bin/jiti', import.meta.url).pathname;

/** The guide's test, with the two functions that it declares, and the set-up that it asks for. */
function guidesTest(adminUrl: string): string {
  const block = readPage('docs/guides/testing.md').blocks.find(({ text }) => text.includes('testPipeline'));
  return (block?.text ?? '').replace(
    /declare .*\ndeclare .*/,
    () => `import { setup } from 'strandline';
    import { close, prisma, runAlone } from './db.ts';
    const pay = (order, cents) => runAlone(\`insert into outbox (aggregate_id, payload) values ('\${order}', '{"cents": \${cents}}')\`);
    const totalOf = async (orderId) => (await prisma.payment.aggregate({ where: { orderId }, _sum: { cents: true } }))._sum.cents;
    test.after(close);
    await setup(pipeline, { url: '${adminUrl}' });`,
  );
}

test.each(['postgres', 'mysql'] as const)(
  'a project with Prisma on %s',
  { timeout: 900_000 },
  async (kind) => {
    await using server = await environmentServer(kind);
    await using redis = await startRedis({ exclusive: true });
    let committed: string | null = null;

    /** A clone of the project, after its migrations. A deployment has its variables, and a laptop has `.env`. */
    async function checkout(name: string, role?: string) {
      await server.create(name);
      const folder = await AppFolder.create('prisma', server.url(name, 'app'));
      onTestFinished(() => {
        folder[Symbol.dispose]();
      });
      folder.write('.env', `DATABASE_URL=${server.url(name, 'app')}\n`);
      if (committed !== null) folder.write(CONFIG, committed);
      const env = { REDIS_URL: redis.url, STRANDLINE_DATABASE_URL: role && server.url(name, role) };
      const start = (args: string[], options: CommandOptions = {}) => {
        const command = new StrandlineCommand(folder.path, args, { env, ...options });
        onTestFinished(() => command.kill());
        return command;
      };
      const ends = async (code: number, command: StrandlineCommand) => {
        expect(await command.exitCode(), command.stdout + command.stderr).toBe(code);
        return command.stdout + command.stderr;
      };
      const run = () => start(['run', ...(role === undefined ? DOTENV : [])]);
      return {
        ...{ folder, start, ends, run },
        asAdmin: (...args: string[]) => ends(0, start([...args, '--url', server.url(name)])),
        pay: (...amounts: number[]) => server.pay(name, ...amounts),
        async delivers(amounts: number[], running = run()) {
          await running.says('ready: ');
          await waitUntil(
            'the payments are applied',
            async () => (await server.payments(name)).length >= amounts.length,
          );
          running.child.kill('SIGTERM');
          await ends(0, running);
          expect(await server.payments(name)).toEqual(amounts);
        },
      };
    }

    // Two commands and one edit.
    const first = await checkout('shop_dev');
    await first.asAdmin('init', '--redis', redis.url, '--apply');
    const generated = readFileSync(first.folder.file(CONFIG), 'utf8');
    expect(generated).not.toMatch(/shop.dev|snapshot/);
    committed = `import { handle } from './handle.ts';\n${generated.replace(/^ {2}handle\b[^]*?^ {2}\},$/m, '  handle,')}`;
    first.folder.write(CONFIG, committed);
    await first.pay(1, 2);
    await first.delivers([1, 2]);

    // A second clone on the same server.
    const second = await checkout('shop_ada');
    // Without an administrator, it must save no password that the server does not have.
    await second.ends(1, second.start(['setup']));
    expect(existsSync(second.folder.file('.env.strandline'))).toBe(false);
    await second.asAdmin('setup');
    await second.pay(11, 12);
    await second.delivers([11, 12]);

    // Parallel test files.
    await Promise.all(
      ['shop_test1', 'shop_test2'].map(async (name) => {
        const { folder, start, ends } = await checkout(name, 'tester');
        folder.write('pay.test.ts', guidesTest(server.url(name)));
        await ends(0, start(['pay.test.ts'], { program: [process.execPath, JITI] }));
        expect(await server.payments(name)).toEqual([450]);
        expect(await server.slots(name)).toEqual([]);
      }),
    );

    // A reset. The unread event must not arrive, and the new rows have the ids and payloads of the old ones.
    await first.pay(3);
    await server.recreate('shop_dev', 'schema');
    expect(await first.ends(1, first.run())).toMatch(
      /verify --repair[^]*`strandline setup --reset --dotenv \S+ --pipeline \S+`/,
    );
    expect(await first.ends(2, first.start(['setup', '--reset', '--url', server.url('shop_dev')]))).toContain(
      '--yes',
    );
    await first.asAdmin('setup', '--reset', '--yes');
    await first.pay(1, 2, 4);
    await first.delivers([1, 2, 4]);

    // Staging beside production, with one role and one Redis.
    const [live, staging] = [await checkout('shop', 'deployed'), await checkout('shop_staging', 'deployed')];
    for (const one of [live, staging]) await one.asAdmin('setup');
    const running = [live.run(), staging.run()] as const;
    for (const one of running) await one.says('ready: running');
    await live.pay(21, 22);
    await staging.pay(31);
    await Promise.all([live.delivers([21, 22], running[0]), staging.delivers([31], running[1])]);

    // A second pipeline.
    live.folder.write('mails.ts', generated.replace(/name: '.*'/, "name: 'mails'"));
    live.folder.write('orders.ts', committed);
    live.folder.write(
      CONFIG,
      "import mails from './mails.ts';\nimport orders from './orders.ts';\nexport default [orders, mails];",
    );
    expect(await live.asAdmin('setup')).toContain('The first start of mails will skip the existing rows');
    const both = live.run();
    await both.says('ready: ');
    await live.pay(23);
    await both.says('"id":"3"');
    await live.delivers([21, 22, 23], both);
    expect(both.stderr.match(/"msg":"handled"/g)).toHaveLength(1);

    // None of that has touched the second clone.
    await second.pay(13);
    await second.delivers([11, 12, 13]);
    await second.ends(0, second.start(['verify', ...DOTENV]));
  },
);
