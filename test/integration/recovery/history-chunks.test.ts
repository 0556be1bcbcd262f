import { createHash } from 'node:crypto';
import type { HistoryEntry, HistoryRead, HistoryStore } from '@strandline/core';
import { deadLetters } from '@strandline/stores/sql';
import { databaseKinds, Random, sourceKinds, testSeed, type DatabaseKind } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { versionOneSegment } from '../../upgrade/history-v1.js';
import { letterDatabase } from '../shared/dead-letter-database.js';
import { range } from '../shared/verify-project.js';

/* What `historyStoreSuite` cannot see: the rows in the SQL tables. */

const fence = { pipeline: 'shop', epoch: 1 };
const DAY = 86_400_000;
const NODE_ROWS = 'from strandline_history where ordinal > 1048576';

const uuid = (n: number): string =>
  createHash('md5')
    .update(String(n))
    .digest('hex')
    .replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');

/** A history, and the entries that it must have. */
class Recording implements AsyncDisposable {
  expected: HistoryEntry[] = [];
  readonly random = new Random(testSeed);
  readonly store;
  readonly history: HistoryStore;
  #count = 0;

  constructor(readonly db: Awaited<ReturnType<typeof letterDatabase>>) {
    this.store = deadLetters(db.options());
    this.history = this.store.history?.('required') ?? expect.fail('The store has no history.');
  }

  static async on(kind: DatabaseKind, retention: number): Promise<Recording> {
    const one = new Recording(await letterDatabase(kind));
    await one.history.claim(fence, { retention, payloads: false });
    await one.append([]);
    return one;
  }

  /** Every tenth has the key `hot`. */
  entries(count: number, change: (n: number) => Partial<HistoryEntry> = () => ({})): HistoryEntry[] {
    return range(this.#count + 1, (this.#count += count)).map((n) => ({
      id: uuid(n),
      key: n % 10 === 0 ? 'hot' : `order-${String(this.random.between(1, 5_000))}`,
      position: String(n),
      table: 'outbox',
      transaction: { id: String(n), ordinal: 1, commitTime: '2026-01-31T12:00:00.000000Z' },
      checksum: this.random.between(0, 2 ** 32 - 1),
      content: null,
      ...change(n),
    }));
  }

  get #last(): string {
    return this.expected.at(-1)?.position ?? '0';
  }

  async append(entries: readonly HistoryEntry[]): Promise<void> {
    const through = entries.at(-1)?.position ?? '0';
    const spans = [{ id: 1, identity: {}, after: '0', through, since: null, obsolete: false }];
    const revision = (await this.history.state('shop'))?.revision ?? 0;
    const append = { span: 1, after: this.#last, entries };
    expect(await this.history.write(fence, { revision, spans, append, pending: [], settled: [] })).toBe(
      'stored',
    );
    this.expected.push(...entries);
  }

  async appendAsVersionOne(entries: readonly HistoryEntry[]): Promise<void> {
    const segment = 1 + (await this.number('count(*) from strandline_history_segments'));
    for (const sql of versionOneSegment('postgres' in this.db.options(), segment, this.#last, entries))
      await this.db.run(sql);
    await this.db.run('update strandline_history_owners set version = 1');
    this.expected.push(...entries);
  }

  async expire(segments: number): Promise<void> {
    for (
      let n = 0, segment;
      n < segments && (segment = await this.history.expired('shop')) !== null;
      n += 1
    ) {
      await this.history.expire(fence, segment, [], 1);
      this.expected = this.expected.slice(segment.ids.length);
    }
  }

  /** @param meanwhile runs after each page */
  async read(read: Partial<HistoryRead>, meanwhile?: () => Promise<unknown>): Promise<HistoryEntry[]> {
    const found: HistoryEntry[] = [];
    for await (const page of this.history.read('shop', { span: 1, content: true, ...read })) {
      found.push(...page);
      await meanwhile?.();
    }
    return found;
  }

  async expectAnswers(): Promise<void> {
    const { history, expected } = this;
    expect(JSON.stringify(await this.read({}), sorted)).toBe(JSON.stringify(expected, sorted));
    const keys = ['hot', ...range(1, 300).map((n) => `order-${String(n)}`)];
    const positions = (entries: readonly HistoryEntry[]): string[] => entries.map(({ position }) => position);
    const ofKeys = (some: readonly string[]): string[] =>
      positions(expected.filter(({ key }) => some.includes(key)));
    expect(positions(await this.read({ keys }))).toEqual(ofKeys(keys));
    const absent = range(keys.length + 1, history.maxReadKeys ?? 0).map((n) => `absent-${String(n)}`);
    expect(positions(await this.read({ keys: [...absent, ...keys] }))).toEqual(ofKeys(keys));
    expect(positions(await history.newest('shop', 'order-7', 3))).toEqual(
      ofKeys(['order-7']).reverse().slice(0, 3),
    );
    const ids = range(1, Math.floor(this.#count / 7) + 10).map((n) => uuid(7 * n));
    const found = await history.lookUp('shop', ids, { entries: true });
    const byId = new Map(expected.map(({ id, position, content }) => [id, [[position], content === null]]));
    const answers = ids
      .map((id) => found.get(id))
      .map((one) => one && [one.entries?.map(({ position }) => position), one.needsRow]);
    const isKept = ((await history.state('shop'))?.retention ?? 0) > 0;
    expect(answers).toEqual(ids.map((id) => byId.get(id)).map((one) => one && [one[0], isKept && one[1]]));
  }

  async number(select: string): Promise<number> {
    return Number(Object.values((await this.db.run(`select ${select}`))[0] ?? {})[0]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.store.close();
    await this.db[Symbol.asyncDispose]();
  }
}

function sorted(_: string, value: unknown): unknown {
  return value?.constructor === Object ? Object.fromEntries(Object.entries(value).sort()) : value;
}

function withContent(n: number): Partial<HistoryEntry> {
  const payloadText = `{"n":${String(n)},\n"text":"${'é'.repeat(n % 700 === 1 ? 40_000 : 5)}"}`;
  const content = {
    type: 't',
    payloadText,
    payloadFormat: 'json',
    headersText: null,
    columns: {},
    bytes: 1,
  } as const;
  return { ...(n % 3 === 1 && { content }), ...(n % 5 === 0 && { filtered: true }) };
}

describe.each(databaseKinds)('history chunks on %s', (kind) => {
  test('an empty span is kept until the older ones are empty, so that it leaves no hole in the ids', async () => {
    await using one = await Recording.on(kind, -1_000);
    for (const count of [1, 1]) await one.append(one.entries(count));
    const spans = [2, 3].map((id) => ({
      id,
      identity: {},
      after: '0',
      through: '0',
      since: null,
      obsolete: false,
    }));
    const revision = (await one.history.state('shop'))?.revision ?? 0;
    await one.history.write(fence, { revision, spans, append: null, pending: [], settled: [] });
    for (const kept of [
      [1, 2, 3],
      [1, 3],
    ]) {
      await one.expire(1);
      expect((await one.history.state('shop'))?.spans.map(({ id }) => id)).toEqual(kept);
    }
  });

  test('the index finds every entry on three levels, keeps its nodes short, and expires with the entries', async () => {
    // With this retention, each write begins a segment and each segment is due.
    await using one = await Recording.on(kind, -1_000);
    for (let write = 1; write <= 330; write += 1) {
      await one.append(one.entries(60));
      if (write % 150 === 20) await one.expectAnswers();
    }
    expect(await one.number(`max(ordinal) - 1048576 ${NODE_ROWS}`)).toBeGreaterThanOrEqual(2 * 16 ** 3);
    expect(
      await one.number(`max(n) from (select count(*) as n ${NODE_ROWS} group by ordinal) nodes`),
    ).toBeLessThan(32);
    // One at a time: a search for many reads nearly every chunk, and so finds even what the index has lost.
    for (const { id, key, position } of one.expected.filter((_, index) => index % 161 === 0)) {
      expect((await one.history.lookUp('shop', [id])).has(id)).toBe(true);
      if (key !== 'hot') expect((await one.read({ key })).map((entry) => entry.position)).toContain(position);
    }
    await one.expire(200);
    for (let write = 1; write <= 20; write += 1) await one.append(one.entries(60));
    await one.expectAnswers();
    await one.expire(Infinity);
    expect(await one.number('count(*) from strandline_history')).toBe(0);
  });

  test('rows of version 1 give the same answers before, between and after the steps of their conversion', async () => {
    await using one = await Recording.on(kind, DAY);
    for (const count of [4_096, 1, 900, 30]) await one.appendAsVersionOne(one.entries(count, withContent));
    await one.expectAnswers();
    const version = (): Promise<number> => one.number('version from strandline_history_owners');
    expect(await one.history.compact?.({ ...fence, epoch: 0 })).toBe(false);
    expect(await version()).toBe(1);

    await one.append(one.entries(10, withContent));
    expect(await version()).toBe(3);
    let steps = 0;
    for (; (await one.history.compact?.(fence)) === true; steps += 1) {
      await one.append(one.entries(10, withContent));
      await one.expectAnswers();
    }
    expect([steps, await version()]).toEqual([4, 4]);
    expect(await one.number('count(*) from strandline_history where ordinal between 0 and 4095')).toBe(0);
    await one.expectAnswers();
    await one.store.pipelineRows?.(['shop'], { remove: true });
    expect(await one.number('count(*) from strandline_history')).toBe(0);
  });

  test('a step of the conversion that fails changes nothing', async () => {
    await using one = await Recording.on(kind, DAY);
    await one.appendAsVersionOne(one.entries(500, withContent));
    // The chunks are written, and the index is refused.
    await one.db.run('alter table strandline_history add constraint refuse check (ordinal < 1048576)');
    await expect(one.history.compact?.(fence)).rejects.toThrow(/refuse/);
    expect(await one.number('count(*) from strandline_history')).toBe(500);
    await one.db.run('alter table strandline_history drop constraint refuse');
    expect(await one.history.compact?.(fence)).toBe(true);
    await one.expectAnswers();
  });
});

// The client decides these sizes and pages, and sends the same statements to MariaDB as to MySQL.
describe.each(sourceKinds)('history chunks on %s', (kind) => {
  test('a backlog takes a few rows and under 20 bytes for each entry, with its index', async () => {
    await using one = await Recording.on(kind, DAY);
    for (const count of [2_500, 9_000, 700, 700, 7_100])
      await one.append(one.entries(count, (n) => ({ id: String(n) })));
    expect(await one.number('count(*) from strandline_history')).toBeLessThan(20_000 / 50);
    expect(await one.number('sum(length(data)) from strandline_history')).toBeLessThan(20_000 * 15);
  });

  test('a commit keeps both its times, and only the entries of an earlier release are marked', async () => {
    await using one = await Recording.on(kind, DAY);
    await one.appendAsVersionOne(one.entries(2));
    const at = (second: number): string => `2026-01-31T12:00:${String(second)}.000000Z`;
    const transactionOf = (n: number): HistoryEntry['transaction'] => {
      const began = 30 + one.random.between(-2, 2);
      return {
        id: String(n),
        ordinal: 1,
        commitTime: at(30),
        ...(began !== 30 && { statementTime: at(began) }),
      };
    };
    await one.append(one.entries(5_000, (n) => ({ transaction: transactionOf(n) })));
    await one.history.compact?.(fence);
    await one.expectAnswers();
    const marked = (await one.read({ marksOldTimes: true })).filter(({ hasOldTime }) => hasOldTime === true);
    expect(marked.map(({ position }) => position)).toEqual(['1', '2']);
  });

  test('a search finds the rows of version 1 that are converted while it runs, once', async () => {
    await using one = await Recording.on(kind, DAY);
    // Enough rows of the key that each segment is a page.
    for (let segment = 0; segment < 6; segment += 1)
      await one.appendAsVersionOne(one.entries(1_100, withContent));
    const found = await one.read({ key: 'hot' }, async () => one.history.compact?.(fence));
    expect(found).toEqual(one.expected.filter(({ key }) => key === 'hot'));
    expect(await one.history.compact?.(fence)).toBe(false);
  });

  test('a key with more rows of version 1 than a statement lists is read whole', async () => {
    await using one = await Recording.on(kind, DAY);
    for (let segment = 0; segment < 6; segment += 1)
      await one.appendAsVersionOne(one.entries(4_000, () => ({ key: 'hot' })));
    expect((await one.read({ key: 'hot' })).map(({ id }) => id)).toEqual(one.expected.map(({ id }) => id));
  });
});

test('Postgres still seeks rows of version 1 by their index when chunks fill the table', async () => {
  await using one = await Recording.on('postgres', -1_000);
  for (let write = 0; write < 150; write += 1) await one.append(one.entries(300));
  await one.db.run('analyze strandline_history');
  const plan = await one.db.run(
    "explain select segment from strandline_history where id_hash = any ((select '{-5}'::int[])::int[])",
  );
  expect(JSON.stringify(plan)).toContain('strandline_history_id');
});

test.each(databaseKinds)('%s tells a rebuild whether its pipeline has any discard mark', async (kind) => {
  await using one = await Recording.on(kind, DAY);
  const history = one.history as HistoryStore & { hasDiscards(pipeline: string): Promise<boolean> };
  await history.claim({ ...fence, pipeline: 'other' }, { retention: DAY, payloads: false });
  expect(await history.hasDiscards('shop')).toBe(false);
  await history.markDiscarded(fence, one.entries(1));
  expect([await history.hasDiscards('shop'), await history.hasDiscards('other')]).toEqual([true, false]);
});
