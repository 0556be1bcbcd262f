import { fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { chmod, mkdtemp, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { fileError } from '../../src/local/errors.js';
import { fileOffsets, OffsetsError } from '../../src/local/index.js';

const owner = fileURLToPath(new URL('owner.mjs', import.meta.url));

let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(path.join(tmpdir(), 'strandline-files-'));
});
afterEach(() => rm(directory, { recursive: true }));

interface OwnerReport {
  readonly claimed?: number;
  readonly saved?: number;
  readonly restored?: number;
  readonly watermark: number;
}

/** Starts an owner process, and appends its messages to `reports`. */
function start(rounds: number, commits: number, reports: OwnerReport[]): ChildProcess {
  const child = fork(owner, [directory, String(rounds), String(commits)]);
  child.on('message', (event) => reports.push(event as OwnerReport));
  return child;
}

describe('replace', () => {
  const seed = { identity: { system: '7301' }, watermark: '0/1:0' };
  const change = { ...seed, watermark: '0/2:0', completed: [] };

  it('succeeds after a process has taken the next epoch and died', async () => {
    await using store = fileOffsets({ directory });
    const read = await store.claim('shop', seed);
    await writeFile(path.join(directory, 'shop', `${String(read.epoch + 1)}.claim`), '');
    expect(await store.replace('shop', read, change)).toBe('replaced');
    expect(await store.load('shop')).toMatchObject({ watermark: '0/2:0', epoch: read.epoch + 2 });
    expect((await store.claim('shop', seed)).epoch).toBe(read.epoch + 3);
  });

  it('waits for a process that is taking the next epoch, then reports a change', async () => {
    await using store = fileOffsets({ directory });
    const read = await store.claim('shop', seed);
    const folder = path.join(directory, 'shop');
    await writeFile(path.join(folder, '2.claim'), '');
    const replacing = store.replace('shop', read, change);
    const claimed = { ...read, epoch: 2 };
    const text = JSON.stringify({ format: 1, pipeline: 'shop', ...claimed });
    await writeFile(path.join(folder, '2.tmp'), text);
    await rename(path.join(folder, '2.tmp'), path.join(folder, '2.json'));
    expect(await replacing).toBe('changed');
    expect(await store.load('shop')).toEqual(claimed);
    expect(await store.commit('shop', { ...claimed, revision: 1 })).toBe('saved');
  });
});

// Each process takes a moment to start.
describe('processes that share a directory', { timeout: 60_000 }, () => {
  it('lose no saved commit in any sequence of takeovers', async () => {
    const reports: OwnerReport[] = [];
    const children = Array.from({ length: 4 }, () => start(25, 8, reports));
    const codes = await Promise.all(children.map((child) => once(child, 'exit')));
    expect(codes.map(([code]) => code as unknown)).toEqual([0, 0, 0, 0]);

    const claims = reports.filter((event) => event.claimed !== undefined);
    expect(claims).toHaveLength(100);
    expect(new Set(claims.map((event) => event.claimed)).size).toBe(100);
    expect(reports.filter((event) => event.restored !== undefined)).toEqual([]);
    const saved = reports.filter((event) => event.saved !== undefined);
    expect(saved.length).toBeGreaterThan(0);
    for (const claim of claims) {
      const before = saved.filter((event) => (event.saved ?? 0) < (claim.claimed ?? 0));
      expect(Math.max(0, ...before.map((event) => event.watermark))).toBeLessThanOrEqual(claim.watermark);
    }
  });

  it('leave an intact offset that can be claimed immediately, whenever they are killed', async () => {
    const reports: OwnerReport[] = [];
    for (let kill = 0; kill < 8; kill += 1) {
      const enough = reports.length + 3 + kill * 5;
      const child = start(1_000, 4, reports);
      while (reports.length < enough) await once(child, 'message');
      child.kill('SIGKILL');
      await once(child, 'exit');
      await using store = fileOffsets({ directory });
      const held = await store.load('shop');
      const last = reports.findLast((event) => event.saved !== undefined || event.claimed !== undefined);
      expect(Number(held?.watermark)).toBeGreaterThanOrEqual(last?.watermark ?? 0);
    }
    await using store = fileOffsets({ directory });
    const { epoch } = await store.claim('shop', { identity: {}, watermark: '0' });
    // The next claim deletes the files that the killed processes left behind.
    const left = await readdir(path.join(directory, 'shop'));
    expect(left.sort()).toEqual([`${String(epoch)}.claim`, `${String(epoch)}.json`]);
  });
});

describe('an unusable directory', () => {
  const seed = { identity: {}, watermark: '0' };

  it('fails with OFFSETS_CONFIG if it is a file', async () => {
    const file = path.join(directory, 'file');
    await writeFile(file, '');
    await using store = fileOffsets({ directory: file });
    await expect(store.claim('shop', seed)).rejects.toMatchObject({ code: 'OFFSETS_CONFIG' });
    await expect(store.load('shop')).rejects.toMatchObject({ code: 'OFFSETS_CONFIG' });
  });

  it('is named in the error if it is not writable, and works once it is', async () => {
    await using store = fileOffsets({ directory: path.join(directory, 'offsets') });
    await chmod(directory, 0o500);
    await withoutPrivileges(async () => {
      const error: unknown = await store.claim('shop', seed).catch((reason: unknown) => reason);
      expect(error).toMatchObject({ code: 'OFFSETS_UNAVAILABLE', cause: { code: 'EACCES' } });
      expect((error as Error).message).toContain(directory);
    });
    await chmod(directory, 0o700);
    expect(await store.claim('shop', seed)).toMatchObject({ epoch: 1 });
  });

  it("fails the check and doctor if only the pipeline's directory is not writable, and leaves nothing behind", async () => {
    await using store = fileOffsets({ directory });
    await store.claim('shop/db.1', seed);
    const own = path.join(directory, 'shop%2fdb%2e1');
    await chmod(directory, 0o777);
    await chmod(own, 0o555);
    await withoutPrivileges(async () => {
      const remedy = expect.stringContaining(`chown -R ${String(process.geteuid?.())} '${own}'`) as string;
      await expect(store.checkWritable?.('shop/db.1')).rejects.toMatchObject({
        code: 'OFFSETS_UNAVAILABLE',
        remedy,
      });
      await expect(store.claim('shop/db.1', seed)).rejects.toMatchObject({ remedy });
      expect((await store.diagnose?.('shop'))?.[0]).toMatchObject({ result: 'fail', remedy });
      await store.checkWritable?.('sho');
      expect((await store.diagnose?.('sho'))?.[0]).toMatchObject({ result: 'pass' });
    });
    await chmod(own, 0o700);
    expect(await readdir(directory)).toEqual([path.basename(own)]);
  });

  it.each([
    ['ENOSPC', 'OFFSETS_UNAVAILABLE', 'No space'],
    ['EDQUOT', 'OFFSETS_UNAVAILABLE', 'No space'],
    ['EACCES', 'OFFSETS_UNAVAILABLE', 'No permission'],
    ['EROFS', 'OFFSETS_UNAVAILABLE', 'No permission'],
    ['EIO', 'OFFSETS_UNAVAILABLE', 'EIO'],
    ['ENOTDIR', 'OFFSETS_CONFIG', 'not a directory'],
  ])('maps %s to %s', (code, expected, fragment) => {
    const cause = Object.assign(new Error(`${code}: system error`), { code });
    const error = fileError(cause, '/var/offsets');
    expect(error).toMatchObject({ code: expected, cause });
    expect(error.message).toContain('/var/offsets');
    expect(error.message).toContain(fragment);
  });

  it.each([undefined, {}, { directory: '' }, { directory: 7 }])(
    'is rejected in the options %j',
    (options) => {
      expect(() => fileOffsets(options as { directory: string })).toThrow(OffsetsError);
    },
  );
});

/** The superuser may write everywhere. */
async function withoutPrivileges(work: () => Promise<void>): Promise<void> {
  if (process.geteuid?.() !== 0) return work();
  process.seteuid?.(65_534);
  try {
    await work();
  } finally {
    process.seteuid?.(0);
  }
}
