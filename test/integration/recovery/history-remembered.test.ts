import { createHash } from 'node:crypto';
import { isReusableId, keyStampOf, type HistoryStore, type KeyStamp } from '@strandline/core';
import { deadLetters } from '@strandline/stores/sql';
import { databaseKinds, Random, sourceKinds, testSeed, type DatabaseKind } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { ByteWriter } from '../../../packages/stores/src/sql/history/bytes.js';
import { letterDatabase } from '../shared/dead-letter-database.js';
import { range } from '../shared/verify-project.js';

const fence = { pipeline: 'shop', epoch: 1 };

function uuid(n: number, start = ''): string {
  const hex = start + createHash('md5').update(String(n)).digest('hex').slice(start.length);
  return hex.replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}

/** The nth id of each kind, and the most bytes that it may take with its checksum and its stamp. */
const SHAPES = {
  integers: [(n) => String(9_990_000 + n), 15],
  'ids of several tables': [(n) => `tenant_${String(n % 5)}.outbox:${String(Math.floor(n / 5))}`, 15],
  UUIDv7: [(n) => uuid(n, `${(1.8e12 + 10 * n).toString(16).padStart(12, '0')}7`), 22],
  'random UUIDs': [(n) => uuid(n), 22],
  'random UUIDs of several tables': [(n) => `tenant_${String(n % 2)}.outbox:${uuid(n)}`, 24],
} satisfies Record<string, [(n: number) => string, number]>;

const ODD = [
  '',
  ':',
  '1',
  '01',
  '1 ',
  'a',
  'A',
  '\0',
  '\ud800',
  '😀',
  '😁',
  `0x${'ab'.repeat(16)}`,
  'é'.repeat(3_000),
];

/** A history, and the checksums that it must remember. */
class Remembering implements AsyncDisposable {
  readonly stamps = new Map<string, KeyStamp>();
  readonly expected = new Map<string, number | null>();
  readonly random = new Random(testSeed);
  readonly store;
  readonly history: HistoryStore;
  #position = 0;

  constructor(readonly db: Awaited<ReturnType<typeof letterDatabase>>) {
    this.store = deadLetters(db.options());
    this.history = this.store.history?.('required') ?? expect.fail('The store has no history.');
  }

  static async on(kind: DatabaseKind): Promise<Remembering> {
    const one = new Remembering(await letterDatabase(kind));
    // Every entry is past this retention.
    await one.history.claim(fence, { retention: -1_000, payloads: false });
    return one;
  }

  /** Records the ids, and lets them expire while their rows exist. */
  async remember(ids: readonly string[]): Promise<void> {
    const { history } = this;
    const after = String(this.#position);
    const entries = ids.map((id) => {
      const [position, checksum] = [String((this.#position += 1)), this.random.between(0, 2 ** 32 - 1)];
      this.expected.set(id, checksum);
      const commitTime = new Date(1.8e12 + this.random.between(0, 5_000)).toISOString().replace('Z', '000Z');
      const [key, transaction] = [`key-${position}`, { id: '1', ordinal: 1, commitTime }];
      if (isReusableId(id)) this.stamps.set(id, keyStampOf({ key, transaction }));
      return { id, key, position, table: 'outbox', transaction, checksum, content: null };
    });
    const span = {
      id: 1,
      identity: {},
      after,
      through: String(this.#position),
      since: null,
      obsolete: false,
    };
    const revision = (await history.state('shop'))?.revision ?? 0;
    await history.write(fence, {
      revision,
      spans: [span],
      append: { span: 1, after, entries },
      pending: [],
      settled: [],
    });
    for (let segment; (segment = await history.expired('shop')) !== null;)
      await history.expire(fence, segment, segment.ids, 1);
  }

  /** Writes a row for each id as earlier releases did, every other one without a checksum as 0.2.0 did. */
  async rememberLoosely(ids: readonly string[]): Promise<void> {
    const rows = ids.map((id, index) => {
      const out = new ByteWriter();
      out.identifier(id);
      if (index % 2 === 0) out.uint32(index);
      this.expected.set(id, index % 2 === 0 ? index : null);
      const hash =
        createHash('sha256')
          .update(JSON.stringify([id]))
          .digest()
          .readBigUInt64BE() >> 1n;
      const hex = out.bytes.toString('hex');
      const isPostgres = 'postgres' in this.db.options();
      return `(1, 0, ${String(hash)}, ${isPostgres ? `'\\x${hex}'` : `x'${hex}'`})`;
    });
    await this.db.run(`insert into strandline_history_ids values ${rows.join()}`);
  }

  async forget(ids: readonly string[]): Promise<void> {
    for (const id of ids) this.expected.delete(id);
    for (const id of ids) this.stamps.delete(id);
    await this.history.forget(fence, ids);
  }

  async size(): Promise<{ rows: number; bytes: number }> {
    const [row] = await this.db.run(
      'select count(*) as n, sum(length(event_id)) as b from strandline_history_ids',
    );
    return { rows: Number(row?.['n']), bytes: Number(row?.['b']) };
  }

  /** Pages through the ids as the sweep does. */
  async sweep(visit: (ids: readonly string[]) => unknown, limit = 700): Promise<void> {
    for (let after: string | null | undefined = null; after !== undefined;) {
      const ids: readonly string[] = await this.history.remembered('shop', after, limit);
      expect(ids.length).toBeLessThanOrEqual(limit);
      await visit(ids);
      after = ids[limit - 1];
    }
  }

  /** @param asked ids to look up, remembered or not */
  async expectAnswers(asked: readonly string[]): Promise<void> {
    const { history, expected } = this;
    const found = await history.lookUp('shop', asked, { entries: true });
    expect(asked.map((id) => found.get(id)?.expiredChecksum)).toEqual(asked.map((id) => expected.get(id)));
    expect(asked.map((id) => found.get(id)?.expiredStamp)).toEqual(asked.map((id) => this.stamps.get(id)));
    const [listed, settled, swept]: [string[], string[], string[]] = [[], [], []];
    for await (const page of history.rememberedChecksums('shop'))
      listed.push(...page.map(({ id, checksum }) => `${id} ${String(checksum)}`));
    for await (const page of history.settledIds('shop')) settled.push(...page);
    await this.sweep((ids) => swept.push(...ids));
    expect(listed.sort()).toEqual([...expected].map(([id, checksum]) => `${id} ${String(checksum)}`).sort());
    expect(settled.sort()).toEqual([...expected.keys()].sort());
    expect(swept.sort()).toEqual(settled);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.store.close();
    await this.db[Symbol.asyncDispose]();
  }
}

describe.each(databaseKinds)('remembered ids on %s', (kind) => {
  // The client encodes the pages, so their sizes are the same on every database. The next test has every shape on each.
  test.each(
    Object.entries(SHAPES).filter((_, index) => databaseKinds[index % databaseKinds.length] === kind),
  )('%s share rows, also after most are forgotten', async (_, [idOf, bytes]) => {
    await using one = await Remembering.on(kind);
    const ids = range(1, 6_000).map(idOf);
    await one.remember(ids.slice(0, 5_000));
    await one.expectAnswers(ids);
    expect((await one.size()).rows).toBeLessThan(5_000 / 40);
    expect((await one.size()).bytes).toBeLessThanOrEqual(5_000 * bytes);

    await one.forget(ids.filter(() => one.random.chance(0.95)));
    await one.expectAnswers(ids);
    expect((await one.size()).rows).toBeLessThan(one.expected.size / 20);
    await one.forget(ids);
    expect((await one.size()).rows).toBe(0);
  });

  test('keep their answers through any sequence of expiry, reuse, forgetting and packing', async () => {
    await using one = await Remembering.on(kind);
    const ids = [...ODD, ...Object.values(SHAPES).flatMap(([idOf]) => range(1, 800).map(idOf))];
    const some = (): string[] => {
      const share = one.random.pick([0.001, 0.05, 0.5, 0.9]);
      return [...new Set(ids)].filter(() => one.random.chance(share));
    };
    await one.rememberLoosely([...new Set(ids)].filter(() => one.random.chance(0.7)));
    await one.expectAnswers(ids);
    for (let step = 0; step < 12; step += 1) {
      if (step % 4 === 3) await one.history.compact?.(fence);
      else await (one.random.chance(0.5) ? one.remember([...ODD, ...some(), ...some()]) : one.forget(some()));
      await one.expectAnswers(ids);
    }
  });

  test('lose their stamps if an earlier release rewrites their page', async () => {
    await using one = await Remembering.on(kind);
    await one.remember(['1', '2', '3']);
    // That release leaves the row of the stamps as it is.
    await one.db.run('update strandline_history_ids set pending = 99 where pending = 5');
    await one.forget(['1']);
    await one.db.run('update strandline_history_ids set pending = 5 where pending = 99');
    one.stamps.clear();
    await one.expectAnswers(['1', '2', '3']);
    await one.remember(['3', '4']);
    await one.expectAnswers(['1', '2', '3', '4']);
  });

  test('that an earlier release wrote are packed, and a later version is refused', async () => {
    await using one = await Remembering.on(kind);
    const ids = range(1, 2_500).map(String);
    await one.rememberLoosely(ids);
    await one.forget(['1']);
    expect(await one.history.compact?.({ ...fence, epoch: 0 })).toBe(false);

    while ((await one.history.compact?.(fence)) === true) await one.expectAnswers(ids);
    expect((await one.size()).rows).toBeLessThan(25);
    expect((await one.store.migrate?.({ apply: false }))?.groups).toContainEqual(
      expect.objectContaining({ name: 'history', sql: '' }),
    );

    await one.db.run('update strandline_history_owners set version = 5');
    await expect(one.history.lookUp('shop', ids)).rejects.toMatchObject({ code: 'LETTERS_SCHEMA' });
    await one.db.run('update strandline_history_owners set version = 4');
    await one.store.pipelineRows?.(['shop'], { remove: true });
    expect((await one.size()).rows).toBe(0);
  });
});

// MariaDB gets the same statements as MySQL, and the random sequence above runs them on it.
describe.each(sourceKinds)('remembered ids on %s', (kind) => {
  test('are all listed while their pages split, join and are packed', async () => {
    await using one = await Remembering.on(kind);
    const ids = range(1, 12_000).map((n) => uuid(n));
    await one.rememberLoosely(ids.slice(0, 1_500));
    await one.remember(ids.slice(1_500, 8_000));
    const staying = ids.slice(0, 8_000).filter((_, index) => index % 10 === 0);
    const changes = [
      () => one.history.compact?.(fence),
      () => one.remember(ids.slice(8_000)),
      () => one.forget(ids.filter((_, index) => index % 10 !== 0)),
    ];
    const listed = new Set<string>();
    for await (const page of one.history.rememberedChecksums('shop')) {
      for (const { id } of page) listed.add(id);
      await changes.shift()?.();
    }
    expect(changes).toEqual([]);
    expect(staying.filter((id) => !listed.has(id))).toEqual([]);
  });

  test('are all reached by a sweep that forgets each page, and those of another pipeline are not', async () => {
    await using one = await Remembering.on(kind);
    await one.rememberLoosely(range(1, 1_000).map(String));
    await one.remember(range(900, 3_000).map(String));
    const other = { pipeline: 'other', epoch: 1 };
    await one.history.claim(other, { retention: 1, payloads: false });
    await one.history.forget(other, ['1', '2000']);
    expect((await one.history.lookUp('other', ['1', '2000'])).size).toBe(0);
    await one.expectAnswers(['1', '2000']);

    await one.sweep((ids) => one.forget(ids), 300);
    expect((await one.size()).rows).toBe(0);
  });
});
