import { chmodSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { startRedis } from '@strandline/servers';
import { runSql, waitUntil } from '@strandline/test-kit';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { environmentServer, type EnvironmentServer } from '../shared/environment-server.js';
import { BIN, CommandFolder } from '../shared/strandline-command.js';

const FLAGS = "--config 'my config.mjs' --dotenv .env.staging";
const OUTBOX = { table: 'outbox', id: 'id', key: 'aggregate_id', payload: 'payload' };

interface Problem {
  readonly action: string;
  readonly causeCode?: string;
}

/** The one command in the text that begins with these words. */
function printed(text: string, words: string): string {
  const found = new Set(text.match(new RegExp(`(?<=\`)strandline ${words}[^\`]*`, 'g')));
  expect([...found], text).toHaveLength(1);
  return [...found].join();
}

/** Each test pastes printed commands into a shell. They work only with the config's path, the env file and the pipeline's name. */
describe.each(['postgres', 'mysql'] as const)('on %s', { timeout: 300_000 }, (kind) => {
  let server: EnvironmentServer;
  let redisUrl: string;

  beforeAll(async () => {
    const redis = await startRedis({ exclusive: true });
    redisUrl = redis.url;
    server = await environmentServer(kind);
    return async () => {
      await Promise.all([redis, server].map((one) => one[Symbol.asyncDispose]()));
    };
  });

  /** Two pipelines, with the restricted role. `orders` fails for a negative amount until there is a file `fixed`. */
  async function deployment(name: string, options = '') {
    await server.create(name);
    const folder = new CommandFolder();
    onTestFinished(() => folder[Symbol.asyncDispose]());
    mkdirSync(folder.file('bin'));
    writeFileSync(folder.file('bin/strandline'), `#!/bin/sh\nexec '${process.execPath}' '${BIN}' "$@"\n`);
    chmodSync(folder.file('bin/strandline'), 0o755);
    writeFileSync(folder.file('.env.staging'), `STRANDLINE_DATABASE_URL=${server.url(name, name)}\n`);
    writeFileSync(
      folder.file('my config.mjs'),
      `import { appendFileSync, existsSync } from 'node:fs';
      import { definePipeline, env, ${kind}, PermanentError, redisOffsets } from 'strandline';
      export default ['mails', 'orders'].map((name) => definePipeline({ name,
        source: ${kind}({ url: env('STRANDLINE_DATABASE_URL'), outbox: ${JSON.stringify(OUTBOX)} }),
        offsets: redisOffsets({ url: '${redisUrl}', keyPrefix: '${name}' }),
        handle({ payload: { cents } }) {
          if (cents < 0 && name === 'orders' && !existsSync('fixed')) throw new PermanentError('a negative amount');
          appendFileSync(name + '.txt', cents + ' ');
        },
        ${options} }));`,
    );
    const env = {
      PATH: `${folder.file('bin')}:${process.env['PATH'] ?? ''}`,
      npm_config_user_agent: undefined,
    };
    const start = (line: string) => folder.start(['-c', `exec ${line}`], { program: ['sh'], env });
    const paste = async (line: string, code = 0): Promise<string> => {
      const command = start(line);
      expect(await command.exitCode(), `${line}\n${command.stdout}${command.stderr}`).toBe(code);
      return command.stdout + command.stderr;
    };
    const handled = (pipeline: string): string =>
      existsSync(folder.file(`${pipeline}.txt`)) ? readFileSync(folder.file(`${pipeline}.txt`), 'utf8') : '';
    await paste(`strandline setup ${FLAGS} --url '${server.url(name)}'`);
    return {
      ...{ folder, start, paste },
      delivered: (pipeline: string, amounts: string) =>
        waitUntil(`${pipeline} has handled ${amounts}`, () => handled(pipeline) === `${amounts} `),
      status: async (wanted: string, more = ''): Promise<string> => {
        let text = '';
        await waitUntil(`status says ${wanted}`, async () => {
          const command = start(`strandline status ${FLAGS} ${more}`);
          await command.exitCode();
          text = command.stdout + command.stderr;
          return text.includes(wanted);
        }).catch((cause: unknown) => {
          throw new Error(`status does not say ${wanted}, but:\n${text}`, { cause });
        });
        return text;
      },
    };
  }

  test('the commands of status, the log and health free a paused, held and parked key', async () => {
    const { folder, start, paste, delivered, status } = await deployment('stuck');
    const run = start(`strandline run ${FLAGS} --admin 127.0.0.1:0`);
    await run.says('ready: ');
    await server.pay('stuck', -1, 2);
    await run.says('KEYS_PARKED');
    const lines = run.stderr.split('\n');
    const line = (text: string) =>
      JSON.parse(lines.find((one) => one.includes(text)) ?? '') as Record<'url' | 'remedy', string>;
    const retryAll = [
      'retry-all',
      '--config',
      'my config.mjs',
      '--dotenv',
      '.env.staging',
      '--pipeline',
      'orders',
    ];
    const commands = [{ args: retryAll, when: null, givesUp: 0 }];
    expect(line('KEYS_PARKED')).toMatchObject({ code: 'KEYS_PARKED', commands });
    const health = await (await fetch(new URL('/healthz', line('"url"').url))).json();
    expect(health).toMatchObject({
      pipelines: [{ problems: [] }, { problems: [{ code: 'KEYS_PARKED', commands }] }],
    });

    const skip = printed(await status('(parked)'), 'dead-letters skip');
    expect(await paste(skip, 2)).toContain('Add --yes');
    await paste(`${skip} --yes`);
    await delivered('orders', '2');

    await server.pay('stuck', -3, 4);
    await status('(parked)');
    await paste(`strandline keys hold a ${FLAGS} --pipeline orders`);
    await paste(`strandline pause ${FLAGS} --pipeline orders`);
    const stuck = await status('(held)');
    await paste(printed(await paste(printed(stuck, 'keys list')), 'keys release'));
    await paste(printed(stuck, 'resume'));
    writeFileSync(folder.file('fixed'), '');
    await paste(printed(line('KEYS_PARKED').remedy, 'retry-all'));
    await delivered('orders', '2 -3 4');
    await delivered('mails', '-1 2 -3 4');
  });

  test("status has a failed process's whole remedy, until that has been followed", async () => {
    const { folder, start, paste, delivered, status } = await deployment('failed', "onUndeliverable: 'stop'");
    await runSql(
      server.url('failed'),
      `alter table outbox ${kind === 'postgres' ? 'alter aggregate_id drop not null' : 'modify aggregate_id varchar(50)'}`,
    );
    // The process has other paths than the operator.
    const paths = `--config '${folder.file('my config.mjs')}' --dotenv '${folder.file('.env.staging')}'`;
    const run = start(`strandline run ${paths} --pipeline orders`);
    await run.says('ready: ');
    await runSql(server.url('failed'), "insert into outbox (payload) values ('{}')");
    await server.pay('failed', 1);
    expect(await run.exitCode()).toBe(1);

    const text = await status('the pipeline failed', '--pipeline orders');
    const skip = printed(text, 'offsets skip');
    expect(skip).toContain(`--dead-letter ${FLAGS} --pipeline orders`);
    expect(text).toMatch(/\n {4}- If they may go ahead: .* This gives up 1 undelivered event\./);
    await paste(`${skip} --yes`);
    const after = await status('no process is running', '--pipeline orders');
    expect(after).not.toContain('offsets skip');
    start(printed(after, 'run'));
    await delivered('orders', '1');
  });

  test('status has the whole remedy of a parked row without a key', async () => {
    const { start, status } = await deployment('keyless');
    await runSql(
      server.url('keyless'),
      `alter table outbox ${kind === 'postgres' ? 'alter aggregate_id drop not null' : 'modify aggregate_id varchar(50)'}`,
    );
    await start(`strandline run ${FLAGS} --pipeline orders`).says('ready: ');
    await runSql(server.url('keyless'), "insert into outbox (payload) values ('{}')");
    expect(await status('(parked)', '--pipeline orders')).toMatch(/Last error: [^…\n]*nullKey[^…\n]*\n/);
  });

  test('status gives one remedy for a pipeline that is not set up', async () => {
    const { paste } = await deployment('bare');
    await server.recreate('bare', 'schema');
    await runSql(
      server.url('bare'),
      kind === 'postgres' ? 'drop schema strandline cascade' : 'drop database strandline_bare',
    );
    const text = await paste(`strandline status ${FLAGS} --pipeline orders`, 1);
    expect(text.match(/^ {2}! /gm), text).toHaveLength(1);
    await paste(`${printed(text, 'setup')} --url '${server.url('bare')}'`);
    const next = await paste(`strandline status ${FLAGS} --pipeline orders`, 1);
    expect(next.match(/^ {2}! .*/gm), next).toEqual([expect.stringContaining('strandline run')]);
  });

  test.runIf(kind === 'postgres')('status and doctor lead an added pipeline to its set-up', async () => {
    const { paste } = await deployment('added');
    await runSql(server.url('added'), 'drop publication strandline_orders');
    const status = await paste(`strandline status ${FLAGS} --pipeline orders`, 1);
    expect(status).not.toContain('strandline run');
    const doctor = await paste(`strandline doctor ${FLAGS} --pipeline orders`, 1);
    expect(printed(doctor, 'setup')).toBe(printed(status, 'setup'));
    await paste(`${printed(status, 'setup')} --url '${server.url('added')}'`);
    await paste(`strandline doctor ${FLAGS} --pipeline orders`);
  });

  test('status and health have the remedy of a process whose password was changed', async () => {
    const { folder, start, status } = await deployment('rotated');
    const run = start(`strandline run ${FLAGS} --pipeline orders --admin 127.0.0.1:0`);
    await run.says('ready: ');
    // Health is asked while the old connections last, because the process exits as soon as it cannot reconnect.
    await server.run(
      kind === 'postgres'
        ? "alter role rotated password 'other'"
        : "alter user rotated identified by 'other'",
    );
    const url = new URL('/healthz', /"url":"([^"]+)"/.exec(run.stderr)?.[1]);
    const refused = await waitUntil('health names the cause', async () => {
      const { pipelines } = (await (await fetch(url)).json()) as { pipelines: [{ problems: Problem[] }] };
      return pipelines[0].problems.find(({ causeCode }) => causeCode?.endsWith('_AUTHENTICATION'));
    });
    expect(refused.action).toMatch(/password/);
    if (kind === 'postgres')
      await server.run("select pg_terminate_backend(pid) from pg_stat_activity where usename = 'rotated'");
    else
      for (const { id } of await server.run(
        "select id as id from information_schema.processlist where user = 'rotated'",
      ))
        await server.run(`kill ${String(id)}`).catch(() => undefined);
    expect(await run.exitCode()).toBe(1);
    writeFileSync(
      folder.file('.env.staging'),
      `STRANDLINE_DATABASE_URL=${server.url('rotated', 'rotated').replace('secret', 'other')}\n`,
    );
    // Health may report LOGIN_REFUSED first, whose action begins with the last of the remedy's answers.
    const [sentence] = refused.action.split(/(?<=[.?])\s/);
    expect(await status('_AUTHENTICATION', '--pipeline orders')).toContain(sentence);
  });
});
