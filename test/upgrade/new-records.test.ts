import { inflateRawSync } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { fixture } from './fixtures.js';
import { searchable } from './stored-text.js';

/*
 * The records that 3493b3b was the first to write. The tests in `test/integration/upgrades` would also pass with some fixtures that lack
 * theirs, so these show that each is there.
 */

const RELEASE = '3493b3b';

/** The rows of one table, without spaces, quotes and escapes, in the same form for every database. */
function rowsOf({ dump }: { readonly dump: readonly string[] }, table: string): string[] {
  return dump
    .filter((statement) => new RegExp(`^insert into \\S*${table} `).test(statement))
    .map((statement) =>
      statement
        .replace(/^.*?\((?:E?'\()?/, '')
        .replaceAll(/[ '"\\]/g, '')
        .toLowerCase(),
    );
}

describe.each(['postgres', 'mysql', 'mariadb'] as const)('the fixtures of %s', (kind) => {
  const configs = fixture(RELEASE, `${kind}-configs`);
  const { empty, line, planned, erased, horizon, delayed } = fixture(RELEASE, `${kind}-records`);
  const { refused, fenced } = fixture(RELEASE, `${kind}-copies`);

  test('have every kind of config, and name the offset accordingly', () => {
    const name = (pattern: RegExp): unknown[] => [expect.stringMatching(pattern)];
    expect(
      Object.values(configs).map(({ config, raw, offsets }) => [
        config,
        Object.keys(raw),
        Object.keys(offsets),
      ]),
    ).toEqual([
      ['0.7', ['redis'], name(/^golden\/\w+\.[\da-f]{8}\.[\da-f]{8}$/)],
      ['0.6', ['files'], name(/^golden\/\w+\.[\da-f]{8}$/)],
      ['deadLetters', ['redis'], ['golden']],
      ['none', ['redis'], ['golden']],
      ['none', ['files'], ['golden']],
    ]);
  });

  test("name the offset's owner, and say whether dead letters wait", () => {
    for (const { config, raw } of Object.values(configs)) {
      expect(searchable(raw)).toMatch(/ownerAddress:.+ownerServer:/);
      // Without a SQL store, the controls are in the offset store.
      expect(searchable(raw)).toMatch(
        config === 'none' ? /maintenance.+a customer asked/ : /lettersWait:yes/,
      );
    }
  });

  test('have the id lists of a first start', () => {
    expect(searchable(empty)).toMatch(/set up.+wasEmpty:true,wasReset:false,found:\{at:/);
    for (const list of ['starting line', 'line draft:', 'awaited:']) expect(searchable(line)).toContain(list);
    expect(searchable(planned)).toContain('offset scope:');
  });

  test('have the marks and the payloads of an erasure', () => {
    expect(searchable(erased)).toContain('erasures:');
    const marks = rowsOf(erased, 'strandline_history_ids');
    expect(marks.filter((row) => row.startsWith('1,6,'))).toHaveLength(3);
    expect(marks.filter((row) => row.startsWith('0,6,'))).toHaveLength(3);
    const [, content = ''] = /,x(\w+)\)/.exec(rowsOf(erased, 'strandline_history').at(-1) ?? '') ?? [];
    expect(inflateRawSync(Buffer.from(content, 'hex')).toString()).toContain('\nnull\nnull\n');
  });

  test('have a refusal, and a fence if the copy shares the offset', () => {
    expect(searchable(refused)).toContain(kind === 'mariadb' ? 'refused-former:' : 'refused:');
    if (kind !== 'mariadb') expect(searchable(fenced?.raw ?? {})).toMatch(/fencedAddress:.+fencedServer:/);
  });

  if (kind === 'postgres')
    test('have a horizon', () => {
      expect(searchable(horizon ?? {})).toMatch(/horizon:\{transaction:\d+,rows:3/);
    });

  if (kind === 'mysql')
    test('have chunks without a commit delay, and with one of some seconds', () => {
      // The first row is no chunk: it marks the segment as open.
      const rows = rowsOf(delayed ?? { dump: [] }, 'strandline_history').slice(1);
      expect(rows.map((row) => row.split(',')[2])).toEqual(['1', expect.stringMatching(/^[45]$/)]);
    });
});

test('the fixture of a Kafka partition has the bookmark of its dead letters', () => {
  expect(searchable(fixture(RELEASE, 'partition').raw)).toContain('bookmarks/dead-letters');
});
