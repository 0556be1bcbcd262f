import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { runSql, sourceKinds, testOutbox, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { InitFolder } from '../shared/init-folder.js';
import { CONFIG } from '../shared/strandline-command.js';

/** The config and role of `init`, with the tenant in the payload. */
class Shop extends InitFolder {
  #rows = 0;

  constructor(
    readonly kind: DatabaseKind,
    readonly adminUrl: string,
  ) {
    super();
  }

  async init(options = ''): Promise<void> {
    await runSql(
      this.adminUrl,
      'create table events (id bigint primary key, k text not null, type text not null, payload json)',
    );
    expect(
      await this.runInit(
        '--url',
        this.adminUrl,
        '--table',
        'events',
        '--key',
        'k',
        '--role',
        `own_${new URL(this.adminUrl).pathname.slice(1)}`,
        '--apply',
      ),
    ).toMatchObject({ code: 0 });
    const file = this.folder.file(CONFIG);
    writeFileSync(
      file,
      readFileSync(file, 'utf8').replace(
        'handle(event',
        `groups: { by: { payload: 'tenant' } }, ${options} $&`,
      ),
    );
  }

  async write(...events: (readonly [key: string, tenant: string])[]): Promise<void> {
    const rows = events.map(([key, tenant]) => {
      const hex = Buffer.from(key).toString('hex');
      this.#rows += 1;
      return `(${String(this.#rows)}, ${this.kind === 'postgres' ? `convert_from('\\x${hex}', 'utf8')` : `x'${hex}'`}, 'step.${String(this.#rows)}', '{"tenant": "${tenant}"}')`;
    });
    await runSql(this.adminUrl, `insert into events values ${rows.join()}`);
  }

  async json<T>(command: string): Promise<T> {
    return JSON.parse((await this.command(...command.split(' '), '--json')).stdout) as T;
  }
}

describe.each(sourceKinds)('%s', (kind) => {
  test("a tenant is listed, exported, discarded and retried without another's events, also in shared keys", async () => {
    await using database = await testOutbox(kind);
    await using shop = new Shop(kind, database.url);
    await shop.init();
    const pipeline = await shop.start();
    shop.fails = () => true;
    await shop.write(
      ['a', 'gone'],
      ['a', 'acme'],
      ['a', 'gone'],
      ['b', 'acme'],
      ['b', 'gone'],
      ['b', 'acme'],
      ['c', 'gone'],
      ['d', 'globex'],
    );
    await waitUntil('all are stored', async () => (await pipeline.deadLetters?.counts())?.waiting === 8);
    shop.fails = () => false;

    const { letters } = await shop.json<{ letters: { event: string; group: string }[] }>(
      'dead-letters list --group gone',
    );
    expect(letters.map(({ event, group }) => event + group).sort()).toEqual([
      '1gone',
      '3gone',
      '5gone',
      '7gone',
    ]);
    const { stdout } = await shop.command('dead-letters', 'export', '--group', 'gone');
    expect(stdout.match(/step\.\d/g)?.sort()).toEqual(['step.1', 'step.3', 'step.5', 'step.7']);
    expect((await shop.command('dead-letters', 'discard', '--group', '', '--yes')).stderr).toContain(
      'PIPELINE_CONTROL',
    );
    expect(await shop.json('dead-letters discard --group gone --key c --yes')).toMatchObject({
      discarded: 1,
    });
    expect(await shop.json('dead-letters discard --group gone --yes')).toMatchObject({ discarded: 3 });
    await waitUntil('its keys are live', () => pipeline.status().parked === 2);
    expect(shop.handled.map(({ id }) => id)).toEqual(['2']);

    expect(await shop.json('dead-letters retry --group acme')).toMatchObject({ released: ['b'] });
    await waitUntil('that key is live', () => pipeline.status().parked === 1);
    expect(shop.handled.map(({ id }) => id)).toEqual(['2', '4', '6']);
    expect(await pipeline.deadLetters?.counts()).toEqual({ keys: 1, waiting: 1, skipped: 0 });
  });

  test('a rebuild that stops at a departed tenant says what it holds, and the filter gets it past', async () => {
    await using database = await testOutbox(kind);
    await using shop = new Shop(kind, database.url);
    await shop.init('onReplayStart() {},');
    await shop.start();
    await shop.write(['a', 'acme'], ['b', 'gone'], ['a', 'acme']);
    await shop.untilHandled(3);
    await shop.stop();
    const rebuild = (name: string, options: string) => {
      const config = readFileSync(shop.folder.file(CONFIG), 'utf8').replace(
        /handle\(event.*/,
        `${options} $&\nif (event.payload.tenant === 'gone') throw new PermanentError('410');`,
      );
      writeFileSync(shop.folder.file(name), `import { PermanentError } from 'strandline';\n${config}`);
      return shop.command('rebuild', '--yes', '--config', shop.folder.file(name));
    };

    const { stderr } = await rebuild('failing.mts', '');
    expect(stderr).toContain('REPLAY_FAILED');
    expect(stderr).toContain('their live events wait');
    expect((await shop.command('keys', 'list')).stdout).toContain('replay:');
    expect(
      await rebuild('filtered.mts', `filter: (event) => event.payload.tenant !== 'gone',`),
    ).toMatchObject({ code: 0 });
    expect((await shop.command('keys', 'list')).stdout).not.toContain('replay:');
  });

  test.each([false, true])(
    'history shows types and groups, or why it cannot, with payloads: %s',
    async (payloads) => {
      await using database = await testOutbox(kind);
      await using shop = new Shop(kind, database.url);
      await shop.init(`history: { payloads: ${String(payloads)} },`);
      await shop.start();
      shop.fails = ({ id }) => id === '4';
      await shop.write(['42', 'acme'], ['42', 'acme'], ['42', 'acme'], ['42', 'globex']);
      await waitUntil('it is parked', () => shop.log.has('failed permanently'));
      await shop.stop();
      await runSql(database.url, 'delete from events where id in (2, 4)');
      await runSql(database.url, `update events set type = 'other' where id = 3`);
      const lines = (await shop.command('history', '--key', '42')).stdout.split('\n').slice(1, 5);
      expect(lines.map((line) => line.split(/ {2,}/).slice(2, 4).join())).toEqual([
        'step.1,acme',
        ...(payloads
          ? ['step.2,acme', 'step.3,acme']
          : [/^\(row deleted\),[a-z]/, /^\(row changed\),[a-z]/].map(
              (row) => expect.stringMatching(row) as string,
            )),
        'step.4,globex',
      ]);
    },
  );

  test('the commands that status prints work in a shell, whatever the key contains', async () => {
    await using database = await testOutbox(kind);
    await using shop = new Shop(kind, database.url);
    await shop.init();
    const pipeline = await shop.start();
    const keys = [
      "it's $HOME `id` !",
      '--version',
      'two\nlines',
      'two\\u000alines',
      '\u001b[31m',
      `\u202e${'x'.repeat(300)}`,
      ...(kind === 'postgres' ? [] : ['nul\0']),
    ];
    const paste = async (command: RegExp): Promise<void> => {
      const { stdout } = await shop.command(
        'status',
        '--verbose',
        '--dotenv',
        shop.folder.file('.env.strandline'),
      );
      const lines = stdout.match(command) ?? [];
      expect(lines, stdout).toHaveLength(keys.length);
      for (const line of lines) {
        const words = execFileSync('sh', ['-c', `printf '%s\\0' ${line}`], { encoding: 'utf8' })
          .split('\0')
          .slice(0, -1);
        expect(await shop.folder.ask(words), line).toMatchObject({ code: 0 });
      }
    };
    shop.fails = () => true;
    await shop.write(...keys.map((key) => [key, 'acme'] as const));
    await waitUntil('all are parked', async () => (await pipeline.deadLetters?.parkedKeys()) === keys.length);
    for (const key of keys) await pipeline.control.hold(key);
    shop.fails = () => false;
    await shop.stop();
    await paste(/keys release .*(?=`)/g);
    await paste(/dead-letters retry .*(?=`)/g);
    await shop.start();
    await shop.untilHandled(keys.length);
  });
});
