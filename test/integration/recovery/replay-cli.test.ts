import { rowsInTurn, testOutbox, waitUntil, type TestOutbox } from '@strandline/test-kit';
import { rmSync, writeFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { CliShop } from '../shared/cli-shop.js';

const PAYLOAD = 'the-payload-of-4711';
const KEYS = 3;
const TIMEOUT = 120_000;

/**
 * A pipeline in child processes. Its live handler halts at the first event, so that Postgres retains the log. A
 * replay blocks on the key k1 while the file `held` exists.
 */
class Shop extends CliShop {
  constructor(outbox: TestOutbox) {
    super(
      outbox,
      `onFailure: 'halt',
      async handle({ id, key }, { replay }) {
        if (!replay && key === 'anchor') throw new PermanentError('anchor');
        while (replay && key === 'k1' && existsSync('held')) await sleep(10);
        appendFileSync(replay ? 'replayed' : 'handled', key + ' ' + id + '\\n');
      }`,
    );
  }

  hold(): void {
    writeFileSync(this.folder.file('held'), '');
  }

  release(): void {
    rmSync(this.folder.file('held'));
  }

  /** The default prefix leaves out the anchor. */
  override lines(file: 'handled' | 'replayed', key = 'k'): string[] {
    return super.lines(file, key);
  }

  /** Starts the live pipeline, inserts events, and waits until they are handled. */
  async deliver(events: number): Promise<void> {
    await this.start();
    await this.outbox.insert([{ key: 'anchor' }]);
    const payload = JSON.stringify({ text: PAYLOAD });
    await this.outbox.insert(rowsInTurn(events, KEYS).map((row) => ({ ...row, payload })));
    await waitUntil('all are handled', () => this.lines('handled').length === events);
  }
}

// replay.test.ts interrupts and resumes replays on each source.
describe('on postgres', () => {
  test(
    'strandline replay holds the live events back, and resumes after an interruption',
    { timeout: TIMEOUT },
    async () => {
      await using outbox = await testOutbox('postgres');
      await using shop = new Shop(outbox);
      await shop.deliver(30);

      const refused = await shop.command('replay', '--from', 'earliest');
      expect([refused.code, refused.stdout]).toEqual([2, '']);
      expect(refused.stderr).toContain('CLI_CONFIRMATION');
      const counted = await shop.command(
        'replay',
        '--from',
        'earliest',
        '--key',
        'k2',
        '--dry-run',
        '--json',
      );
      expect(counted.code, counted.stderr).toBe(0);
      expect(JSON.parse(counted.stdout)).toMatchObject({
        state: 'completed',
        events: 10,
        keys: 1,
      });
      expect(shop.lines('replayed')).toEqual([]);

      shop.hold();
      const first = shop.folder.start(['replay', '--from', 'earliest', '--yes']);
      await waitUntil('the other keys are replayed', () => shop.lines('replayed').length === 20);
      first.child.kill('SIGINT');
      await first.says('Interrupting');
      shop.release();
      expect(await first.exitCode(), first.stderr).toBe(3);
      expect(first.stdout).toContain('orders-replay: interrupted: ');
      const [again = ''] = /strandline replay .*/.exec(first.stderr) ?? [];
      expect(again).toBe('strandline replay --from=earliest --yes');

      const other = await shop.command('replay', '--from', 'earliest', '--key', 'k1', '--yes');
      expect(other.code).toBe(1);
      expect(other.stderr).toContain('REPLAY_UNFINISHED');

      const rest = await shop.command(...again.split(' ').slice(1));
      expect(rest.code, rest.stderr).toBe(0);
      expect(rest.stdout).toContain('orders-replay: completed: ');
      for (const key of ['k0', 'k1', 'k2'])
        expect(shop.lines('replayed', key)).toEqual(shop.lines('handled', key));

      await outbox.insert(rowsInTurn(3, KEYS));
      await waitUntil('the live pipeline continues', () => shop.lines('handled').length === 33);
    },
  );
});

// Recovery from a kill does not depend on the source. The case above resumes a replay on each.
test('a killed replay resumes without losing or reordering events', { timeout: TIMEOUT }, async () => {
  await using outbox = await testOutbox('mysql');
  await using shop = new Shop(outbox);
  await shop.deliver(30);
  shop.hold();
  const killed = shop.folder.start(['replay', '--from', 'earliest', '--yes']);
  await waitUntil('the other keys are replayed', () => shop.lines('replayed').length === 20);
  await killed.kill();
  shop.release();
  const rest = await shop.command('replay', '--from', 'earliest', '--yes');
  expect(rest.code, rest.stderr).toBe(0);
  for (const key of ['k0', 'k1', 'k2']) {
    // Events that were replayed after the last commit are repeated.
    expect([...new Set(shop.lines('replayed', key))]).toEqual(shop.lines('handled', key));
  }
  expect(shop.lines('replayed', 'k1')).toHaveLength(10);
});

// replay.test.ts has the tail of each database.
test('strandline tail prints events in commit order, without payloads', { timeout: TIMEOUT }, async () => {
  await using outbox = await testOutbox('postgres');
  await using shop = new Shop(outbox);
  await shop.deliver(9);

  const printed = await shop.command('tail', '--from', 'earliest', '--key', 'k1', '--limit', '3', '--json');
  expect(printed.code, printed.stderr).toBe(0);
  const events = printed.stdout
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as Record<string, string>);
  expect(events.map(({ id }) => `k1 ${String(id)}`)).toEqual(shop.lines('handled', 'k1'));
  expect(printed.stdout).not.toContain(PAYLOAD);
  const after = events[0]?.['position'] ?? '';
  const full = await shop.command('tail', `--from=${after}`, '--limit=1', '--payload');
  expect(full.stdout).toMatch(new RegExp(`k2  .*${PAYLOAD}`));

  const live = shop.folder.start(['tail', '--from', 'earliest']);
  await waitUntil('all events are printed', () => live.stdout.split('\n').length > 10);
  await outbox.insert([{ key: 'new' }]);
  await waitUntil('the new event is printed', () => live.stdout.includes('  new  '));
  live.child.kill('SIGINT');
  expect(await live.exitCode(), live.stderr).toBe(0);

  // As `tail | head` does it.
  const cutOff = shop.folder.start(['tail', '--from', 'earliest']);
  cutOff.child.stdout.destroy();
  expect(await cutOff.exitCode(), cutOff.stderr).toBe(0);
  const wrong = await shop.command('tail', '--from', 'no-such-bookmark');
  expect([wrong.code, wrong.stdout]).toEqual([1, '']);
  expect(wrong.stderr).toContain('REPLAY_BOOKMARK');
});
