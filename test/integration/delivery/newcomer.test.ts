import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { waitUntil } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { foreignTable, shop } from '../shared/foreign-outbox.js';
import { BIN, StrandlineCommand } from '../shared/strandline-command.js';
import { receiverCommand } from '../shared/webhook-receiver.js';

/** Milliseconds that delivery may take on a busy machine. */
const A_MINUTE = 60_000;
const VARIABLES = '.env.strandline';

/** An empty folder outside the repository, as a new user has it. */
class Folder implements AsyncDisposable {
  readonly path = mkdtempSync(path.join(tmpdir(), 'strandline-newcomer-'));
  readonly #started: StrandlineCommand[] = [];

  start(args: readonly string[]): StrandlineCommand {
    const command = new StrandlineCommand(this.path, args, { program: [process.execPath, BIN] });
    this.#started.push(command);
    return command;
  }

  read(name: string): string {
    return readFileSync(path.join(this.path, name), 'utf8');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const command of this.#started) await command.kill();
    rmSync(this.path, { recursive: true });
  }
}

/** The id of the n-th row. Debezium's ids descend, so delivery order cannot come from them. */
const IDS: Readonly<Record<(typeof CASES)[number][1], (n: number) => string>> = {
  Debezium: (n) => `0000000${String(9 - n)}-0000-4000-8000-000000000000`,
  Rails: String,
};

/** init.test.ts covers the mapping of each layout. Here each source delivers to the receiver once. */
const CASES = [
  ['postgres', 'Debezium'],
  ['mysql', 'Rails'],
] as const;

describe.each(CASES)('a new user on %s with a %s table', (kind, layout) => {
  test('gets its events delivered in order to a Python service', { timeout: 3 * A_MINUTE }, async () => {
    const startReceiver = await receiverCommand('python');
    await using db = await shop(kind);
    await using folder = new Folder();
    const { table, inserts, keys } = foreignTable(layout, kind);
    await db.run(table);

    const webhook = ['--webhook', 'http://127.0.0.1:1/', '--variables', VARIABLES];
    const init = folder.start(['init', '--url', db.url, '--role', db.role, '--apply', ...webhook]);
    expect(await init.exitCode(), init.stderr).toBe(0);
    const secret = /^WEBHOOK_SECRET=(.*)$/m.exec(folder.read(VARIABLES))?.[1] ?? '';
    await using receiver = await startReceiver(secret.replaceAll(/['"]/g, ''));
    writeFileSync(
      path.join(folder.path, VARIABLES),
      folder.read(VARIABLES).replace(/^WEBHOOK_URL=.*/m, `WEBHOOK_URL=${receiver.url}`),
    );

    const doctor = folder.start(['doctor', '--verbose', '--dotenv', VARIABLES]);
    expect(await doctor.exitCode(), doctor.stdout + doctor.stderr).toBe(0);
    expect(doctor.stdout).toMatch(/pass +webhook-reachable/);

    const run = folder.start(['run', '--dotenv', VARIABLES]);
    await run.says('ready: running');
    for (const insert of inserts) await db.run(insert);
    await waitUntil('all are delivered', async () => (await receiver.counts()).handled === inserts.length, {
      deadlineMs: A_MINUTE,
    });

    const journal = await receiver.journal();
    const idsOf = (key: string): string[] =>
      journal.filter((one) => one.key === key).map((one) => one.idempotencyKey.split('/').at(-1) ?? '');
    expect(keys.map(idsOf)).toEqual(
      [
        [2, 4, 6],
        [1, 3, 5],
      ].map((rows) => rows.map(IDS[layout])),
    );
    expect(await receiver.counts()).toMatchObject({ handled: inserts.length, refused: 0, outOfOrder: 0 });
    run.child.kill('SIGTERM');
    expect(await run.exitCode(), run.stderr).toBe(0);
  });
});
