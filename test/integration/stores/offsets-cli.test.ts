import { testOutbox, waitUntil, type TestOutbox } from '@strandline/test-kit';
import { writeFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { CliShop } from '../shared/cli-shop.js';

/** Each test starts several processes in turn, possibly on two busy cores. */
const TIMEOUT = 180_000;

interface Move {
  readonly from: string | null;
  readonly to: string | null;
  readonly direction: string | null;
  readonly bytes: number | null;
}

interface Shown {
  readonly offset: { readonly watermark: string; readonly epoch: number } | null;
  readonly log: { readonly head: string; readonly reachable: boolean | null } | null;
}

/** A pipeline in a child process, which appends the key of each event to a file. */
class Shop extends CliShop {
  constructor(outbox: TestOutbox) {
    super(outbox, "handle({ key }) { appendFileSync('handled', key); }", { retention: { age: 3_600_000 } });
  }

  async expectHandled(keys: string): Promise<void> {
    await waitUntil(`${keys} are handled`, () => this.read('handled').length >= keys.length);
    expect(this.read('handled')).toBe(keys);
  }
}

describe.each(['postgres', 'mysql'] as const)('strandline offsets and bookmark on %s', (kind) => {
  test(
    'move the offset of a stopped pipeline in both directions, and refuse a running one',
    { timeout: TIMEOUT },
    async () => {
      await using outbox = await testOutbox(kind);
      await using shop = new Shop(outbox);
      await shop.start();
      await shop.insert('ab');
      await shop.expectHandled('ab');
      const { bookmark } = await shop.json<{ bookmark: { position: string } }>(
        'bookmark',
        'create',
        'deploy',
      );
      await shop.insert('cd');
      await shop.expectHandled('abcd');

      const refused = await shop.command('offsets', 'set', 'deploy', '--yes');
      expect(refused.code).toBe(1);
      expect(refused.stderr).toMatch(/^strandline: PIPELINE_RUNNING \(pipeline orders\)\n.*process \d+ on /m);
      await shop.stop();
      const before = await shop.json<Shown>('offsets', 'show');
      expect(before.log?.reachable).toBe(true);
      const exported = await shop.command('offsets', 'export');
      writeFileSync(shop.folder.file('exported.json'), exported.stdout);

      // Backward: exactly the events after the bookmark are handled again, in order.
      const set = await shop.json<Move>('offsets', 'set', 'deploy', '--yes');
      expect(set).toMatchObject({ from: before.offset?.watermark, to: bookmark.position, direction: 'back' });
      if (kind === 'postgres') expect(set.bytes).toBeGreaterThan(0);
      await shop.start();
      await shop.expectHandled('abcdcd');
      await shop.stop();

      // Both import and undo restore the earlier offset.
      await shop.json<Move>('offsets', 'import', 'exported.json', '--yes');
      expect((await shop.json<Shown>('offsets', 'show')).offset?.watermark).toBe(before.offset?.watermark);
      await shop.json<Move>('offsets', 'set', 'deploy', '--yes');
      expect(await shop.json<Move>('offsets', 'undo', '--yes')).toMatchObject({
        from: bookmark.position,
        to: before.offset?.watermark,
        direction: 'forward',
      });
      await shop.start();
      await shop.insert('e');
      await shop.expectHandled('abcdcde');
      await shop.stop();

      // Forward: unhandled events are skipped.
      await shop.insert('fg');
      expect(await shop.json<Move>('offsets', 'set', 'now', '--yes')).toMatchObject({ direction: 'forward' });
      await shop.start();
      await shop.insert('h');
      await shop.expectHandled('abcdcdeh');
      await shop.stop();

      const listed = await shop.command('bookmark', 'list');
      expect(listed.stdout).toContain('deploy');
      expect((await shop.command('bookmark', 'delete', 'deploy', '--yes')).code).toBe(0);
      expect((await shop.command('offsets', 'set', 'deploy', '--yes')).stderr).toContain('has no bookmark');
      const ahead = await shop.command('offsets', 'set', 'nonsense:1', '--yes');
      expect(ahead.code).toBe(1);
    },
  );
});

// A reset only writes to the offset store. checkpoints.test.ts resets a pipeline on MySQL.
test('strandline offsets reset removes the offset, and undo restores it', { timeout: TIMEOUT }, async () => {
  await using outbox = await testOutbox('postgres');
  await using shop = new Shop(outbox);
  await shop.start();
  await shop.insert('ab');
  await shop.expectHandled('ab');
  await shop.stop();
  const before = await shop.json<Shown>('offsets', 'show');
  expect((await shop.command('offsets', 'reset')).code).toBe(2);
  expect(await shop.json<Move>('offsets', 'reset', '--yes')).toMatchObject({ to: null });
  expect((await shop.json<Shown>('offsets', 'show')).offset).toBeNull();
  expect((await shop.command('offsets', 'reset', '--yes')).stderr).toContain('PIPELINE_NO_OFFSET');
  await shop.insert('c');
  await shop.json<Move>('offsets', 'undo', '--yes');
  const after = await shop.json<Shown>('offsets', 'show');
  expect(after.offset?.watermark).toBe(before.offset?.watermark);
  expect(after.offset?.epoch).toBeGreaterThan(before.offset?.epoch ?? Infinity);
  await shop.start();
  await shop.expectHandled('abc');
  await shop.stop();
});
