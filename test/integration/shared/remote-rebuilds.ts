import { readFileSync, writeFileSync } from 'node:fs';
import { parseEnv } from 'node:util';
import { readerOf, testDatabase, waitUntil, type TestDatabase } from '@strandline/test-kit';
import { Webhook } from 'standardwebhooks';
import { expect } from 'vitest';
import { CommandFolder, CONFIG } from './strandline-command.js';

type Variables = Record<string, string>;
/** A key's present effects in their order. `mark` changes when an effect is applied again. */
type EffectsOf = (key: string) => Promise<{ version: number | null; mark: number }[]>;

const KEY = 'rebuilt ключ';

/**
 * Sends each event of the key twice, as after a lost answer, and writes down its run. `FAULT` names a signal, and the version after which
 * the process gets it. With `STALE`, a message of that earlier run follows. With `REFUSE`, the first event fails.
 */
const WRAPPER = `
import { PermanentError as Refusal } from 'strandline';
function faulty(send) {
  return Object.assign(async (event, ctx) => {
    if (event.key !== '${KEY}') return;
    if (process.env.REFUSE && event.payload.version === 1) throw new Refusal('Refused.');
    await send(event, ctx);
    await send(event, ctx);
    const { FAULT = '', STALE } = process.env;
    if (STALE) {
      const replayRun = { ...ctx.replayRun, id: STALE };
      const read = (value) => (typeof value === 'function' ? value.bind(ctx) : value);
      await send(event, new Proxy({}, { get: (_, name) => (name === 'replayRun' ? replayRun : read(ctx[name])) }));
    }
    const [signal, version] = FAULT.split(' ');
    console.error('sent', event.payload.version, ctx.replay, ctx.replayRun?.id);
    if (Number(version) !== event.payload.version) return;
    await new Promise((resolve) => process.once('SIGINT', resolve).kill(process.pid, signal));
  }, send);
}`;

/**
 * Rebuilds a key at a receiver or consumer. The folder has the config of `init --create-table`, whose pipeline is stopped.
 *
 * @param options.isLateRunUnseen the late messages are of a run that the destination has never seen
 * @param options.interrupts also resume a rebuild, which the destination cannot tell from one that continues
 */
export async function expectRebuilds(
  folder: CommandFolder,
  db: TestDatabase,
  env: Variables,
  effectsOf: EffectsOf,
  { isLateRunUnseen = false, interrupts = false } = {},
): Promise<void> {
  const config = readFileSync(folder.file(CONFIG), 'utf8').replace(
    /^ {2}handle: (.*) \}\),$/m,
    'handle: faulty($1, clearsOnRebuild: !process.env.HOOK })), ...(process.env.HOOK && { onReplayStart() {} }),',
  );
  writeFileSync(folder.file(CONFIG), config + WRAPPER);
  const versions: number[] = [];
  let firstMark: number | undefined;

  const write = async (): Promise<void> => {
    const version = versions.push(versions.length + 1);
    await db.pool.query("insert into strandline_outbox (key, type, payload) values ($1, 'placed', $2)", [
      KEY,
      { version },
    ]);
  };
  const command = async (args: string[], code: number | null, more: Variables = {}): Promise<string> => {
    const started = folder.start(args, { env: { ...env, ...more } });
    expect(await started.exitCode(), started.stderr).toBe(code);
    return started.stderr;
  };
  const rebuild = (code: number | null, more?: Variables): Promise<string> =>
    command(['rebuild', '--key', KEY, '--yes'], code, more);
  /** A new live event follows all earlier messages of the key, so its effect shows that they have been consumed. */
  const expectOnce = async (after: string, isAppliedAgain = true): Promise<void> => {
    await write();
    await command(['run'], 0, { FAULT: `SIGINT ${String(versions.length)}` });
    const hasLast = async (): Promise<boolean> =>
      (await effectsOf(KEY)).some(({ version }) => version === versions.length);
    await waitUntil(`the event after ${after} is applied`, hasLast, { everyMs: 100, deadlineMs: 90_000 });
    const effects = await effectsOf(KEY);
    expect(
      effects.map(({ version }) => version),
      after,
    ).toEqual(versions);
    expect(effects[0]?.mark !== firstMark, after).toBe(isAppliedAgain);
    firstMark = effects[0]?.mark;
  };

  const first = folder.start(['run'], { env: { ...env, REFUSE: 'true' } });
  await first.says('ready: running');
  await write();
  await write();
  const skip = ['dead-letters', 'skip', '--key', KEY, '--yes'];
  await waitUntil('the first event is parked', async () => {
    const { rowCount } = await db.pool.query('select from strandline.strandline_dead_letters');
    return rowCount === 2;
  });
  await command(skip, 0);
  await first.says('sent 2');
  first.child.kill('SIGTERM');
  await first.exitCode();
  await command(['dead-letters', 'retry', '--state', 'skipped', '--yes'], 0);

  // The later rebuilds have clearsOnRebuild in place of the empty hook.
  const output = await rebuild(0, { HOOK: 'true' });
  expect(output.match(/drops it/g)).toHaveLength(1);
  expect(output).toContain('sent 1 false');
  await expectOnce('a rebuild whose first event was skipped, and awaits its retry');
  const firstRun = /sent 2 true (\S+)/.exec(output)?.[1] ?? expect.fail(output);
  await rebuild(0, { STALE: isLateRunUnseen ? firstRun.replace(/\w{12}$/, '0'.repeat(12)) : firstRun });
  await expectOnce('a second rebuild, with late messages of an earlier one');

  await write();
  expect(await rebuild(0)).toContain('sent 5 false');
  await expectOnce('a rebuild with a pending event');

  if (interrupts) {
    // Only a rebuild of all keys resumes within a key, and only once an earlier one has marked the events after the checkpoint.
    const all = ['rebuild', '--yes'];
    await command(all, 0);
    await command(all, 3, { FAULT: 'SIGINT 2' });
    expect(await command(all, 0)).not.toContain('sent 1 ');
    await expectOnce('an interrupted and resumed rebuild');
  }

  await write();
  await rebuild(null, { FAULT: `SIGKILL ${String(versions.length)}` });
  expect(await rebuild(0)).toContain(`sent ${String(versions.length)} false`);
  await expectOnce('a rebuild that starts over after its pending event was applied');

  expect(await command(['replay', '--from', 'earliest', '--key', KEY, '--yes'], 0)).toContain(
    `sent ${String(versions.length)} true`,
  );
  await expectOnce('a plain replay', false);
}

/**
 * A live request, and the first one of a killed rebuild, arrive after the next rebuild has begun. Then one that a later rebuild has
 * given up arrives after live events.
 */
async function expectStalledRefused(url: string, secret: string, effectsOf: EffectsOf): Promise<void> {
  const post = async (version: number, age: number, rebuild?: string): Promise<number> => {
    const [id, seconds] = [`stalled-${String(version)}`, Math.floor(Date.now() / 1_000) - age];
    const body = JSON.stringify({
      idempotencyKey: id,
      key: 'stalled',
      type: 'placed',
      rebuild,
      data: { version },
    });
    const signature = new Webhook(secret).sign(id, new Date(seconds * 1_000), body);
    const headers = {
      'webhook-id': id,
      'webhook-timestamp': String(seconds),
      'webhook-signature': signature,
    };
    return (await fetch(url, { method: 'POST', headers, body })).status;
  };
  expect([
    await post(1, 150, 'next'),
    await post(3, 200),
    await post(2, 150, 'next'),
    await post(1, 200, 'killed'),
    await post(3, 0),
    await post(1, 100, 'given up'),
  ]).toEqual([204, 409, 204, 409, 204, 409]);
  expect(await effectsOf('stalled')).toMatchObject([1, 2, 3].map((version) => ({ version })));
}

export async function expectWebhookRebuilds(
  url: string,
  secret: string,
  effectsOf: EffectsOf,
): Promise<void> {
  await expectStalledRefused(url, secret, effectsOf);
  await using db = await testDatabase();
  await using folder = new CommandFolder();
  const own = ['--url', db.url, '--name', db.name, '--role', readerOf(db.name), '--out', CONFIG];
  const init = await folder.ask(['init', ...own, '--create-table', '--apply', '--webhook', url]);
  expect(init.code, init.stderr).toBe(0);
  const written = parseEnv(readFileSync(folder.file('.env.strandline'), 'utf8')) as Variables;
  await expectRebuilds(folder, db, { ...written, WEBHOOK_URL: url, WEBHOOK_SECRET: secret }, effectsOf);
}
