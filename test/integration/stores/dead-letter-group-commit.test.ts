import { deadLetters } from '@strandline/stores/sql';
import { databaseKinds } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { letterDatabase } from '../shared/dead-letter-database.js';
import { closing } from '../../../packages/conformance/src/case.js';
import {
  event,
  failure,
  letter,
  lettersOf,
  NO_LIMITS,
} from '../../../packages/conformance/src/dead-letter-store/fixtures.js';

const fence = { pipeline: 'shop', epoch: 1 };

describe.each(databaseKinds)('group commit in %s', (kind) => {
  test('a row that the server refuses fails only its own call', async () => {
    await using db = await letterDatabase(kind);
    await using store = closing(deadLetters(db.options()));
    await store.claim(fence, 'w');
    await db.run(
      `alter table strandline_dead_letters add constraint picky check (event_id <> '7' and attempts < 100)`,
    );
    const keys = ['a', 'b', 'c', 'd', 'e'];
    const outcomes = (calls: Promise<string>[]): Promise<unknown[]> =>
      Promise.all(calls.map((call) => call.catch((error: unknown) => (error as { code: string }).code)));

    const parks = keys.map((key, n) =>
      store.park(fence, key, lettersOf(key, 2 * n, 2 * n + 1), 'behind', NO_LIMITS),
    );
    parks.push(store.park(fence, 'a', lettersOf('a', 20, 20), 'behind', NO_LIMITS));
    expect(await outcomes(parks)).toEqual([
      'stored',
      'stored',
      'stored',
      'LETTERS_REFUSED',
      'stored',
      'stored',
    ]);
    const pages = await Promise.all(keys.map((key) => store.read(fence, key, 9)));
    expect(pages.map((page) => page.map((found) => found.event.id).join())).toEqual([
      '0,1,20',
      '2,3',
      '4,5',
      '',
      '8,9',
    ]);

    const heads = pages.flatMap((page) => page.slice(0, 1));
    const failures = heads.map((head, n) =>
      store.failed(fence, head, failure('again', n === 1 ? 100 : 9), null),
    );
    expect(await outcomes(failures)).toEqual(['stored', 'LETTERS_REFUSED', 'stored', 'stored']);
    const after = await Promise.all(heads.map((head) => store.read(fence, head.event.key, 1)));
    expect(after.map(([head]) => head?.failure?.attempts)).toEqual([9, 3, 9, 9]);
  });

  test('concurrent calls share transactions of bounded size, and the loss of one fences the owner', async () => {
    await using db = await letterDatabase(kind);
    await using store = closing(deadLetters(db.options()));
    await store.claim(fence, 'w');
    const writes = async (): Promise<number> => {
      const [row] = await db.run('select watermark from strandline_letter_owners');
      return (JSON.parse(String(row?.['watermark'])) as { writes: number }).writes;
    };
    const parkAll = (count: number, bytes: number): Promise<string[]> =>
      Promise.all(
        Array.from({ length: count }, (_, n) => {
          const key = `${String(bytes)}-${String(n)}`;
          return store.park(fence, key, [letter(event(key, n, { bytes }), 'failed')], 'behind', NO_LIMITS);
        }),
      );

    await parkAll(1_001, 400);
    expect(await writes()).toBe(2);
    await parkAll(4, 1_500_000);
    expect(await writes()).toBe(4);

    await db.run(
      `update strandline_letter_owners set watermark = replace(watermark, '"writes":4', '"writes":3')`,
    );
    expect(await parkAll(2, 1)).toEqual(['fenced', 'fenced']);
  });
});
