import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { describe, expect, test } from 'vitest';
import type { Kind } from '../../src/ledger/kind.js';
import { Ledger, PagedList } from '../../src/ledger/ledger.js';
import * as records from '../../src/ledger/records.js';
import { PIPELINE, RecordingLists } from './recording-lists.js';

const KINDS: readonly Kind<unknown, unknown>[] = Object.values(records).filter(
  (one) => typeof one === 'object',
);
const FIXTURES = path.join(import.meta.dirname, '../../../../test/upgrade/fixtures');
const GAP = { at: 'then', state: 'open', plan: null, doubts: [], isAccepted: false };
const CORRUPT = { code: 'HISTORY_CORRUPT', remedy: expect.stringContaining('backup') as string };

function kindOf(name: string): Kind<unknown, unknown> {
  const kind = KINDS.find((one) => one.name === name.replace(/:.*/, ':'));
  if (kind === undefined) throw new Error(`no kind has the name ${name}`);
  return kind;
}

async function noteOf(name: string, text: string): Promise<unknown> {
  const kind = kindOf(name);
  const ledger = await Ledger.read(new RecordingLists({ [name]: text }), PIPELINE);
  return ledger.get(kind, name.slice(kind.name.length));
}

async function listWith(name: string, ...pages: (string[] | null)[]): Promise<PagedList<unknown, unknown>> {
  const lists = new RecordingLists();
  for (const [number, page] of pages.entries()) if (page) await lists.setPage(PIPELINE, name, number, page);
  return new PagedList(lists, PIPELINE, kindOf(name));
}

test('no kind can take a record of another', () => {
  for (const { name } of KINDS) {
    const matches = KINDS.filter((one) =>
      one.name.endsWith(':') ? name.startsWith(one.name) : one.name === name,
    );
    expect(matches, name).toHaveLength(1);
  }
});

describe('what the releases wrote', () => {
  test.each([
    ['453ab46', 2],
    ['5b5a124', 10],
    ['eaeb910', 15],
    ['9cf288a', 17],
    ['3493b3b', 22],
  ])('each note in the fixtures of %s is decoded, and encoded to the same text', async (release, kinds) => {
    const dumps = readdirSync(path.join(FIXTURES, release))
      .filter((file) => file.startsWith('postgres'))
      .map((file) => readFileSync(path.join(FIXTURES, release, file), 'utf8').replaceAll(/[\\"]/g, ''));
    const rows = dumps
      .join('')
      .matchAll(/,-1,([^,]+),1,x([\da-f]*)\)'::(?:strandline\.)?strandline_id_lists/g);
    const seen = new Set<unknown>();
    for (const [, name = '', hex = ''] of rows) {
      // Besides the table mark of 0.4.0, the notes of an offset's scope and of a refused copy, which are not the ledger's.
      if (/^(table mark|offset scope:|refused:)/.test(name)) continue;
      const text = Buffer.from(hex, 'hex').toString();
      expect(kindOf(name).note.encode(await noteOf(name, text)), name).toBe(text);
      seen.add(kindOf(name));
    }
    expect(seen.size).toBe(kinds);
  });

  test.each([
    ['0.2.0: a baseline without a sample', 'baseline:1', { scope: 'all', takenAt: 'then' }],
    ['0.2.0: an unfinished baseline', 'baseline:1', { scope: 'filtered-out', takenAt: null }],
    ['0.2.0: a finished repair', 'repair:p', 0],
    [
      '0.3.0: a scan that could not read the log',
      'baseline:1',
      { scope: 'all', takenAt: 'then', sample: { 1: 7 }, mayHaveUnread: true },
    ],
    ['0.3.0: a gap that is named by its plan', 'gap:p', { ...GAP, state: 'repaired', plan: 'p' }],
    ['0.3.0: an unrecorded gap', 'gap:2', { ...GAP, state: 'unrecorded', endsAt: '5' }],
    ['0.4.0: a refuted log', 'refuted', { identity: { source: 'mysql' }, watermark: '5' }],
    [
      '0.4.0: expired keys that are not seeded',
      'expired keys:1',
      { list: 'expired key digests:1', page: 0, keysChangedAt: '', starts: null },
    ],
    [
      '0.4.0: a backlog without an offset',
      'backlog:b',
      { createdAt: 'then', offset: null, since: 'then', pages: 0 },
    ],
    ['later: a new field', 'gap:2', { later: [1], ...GAP }],
    ['later: a new doubt', 'gap:2', { ...GAP, doubts: [{ code: 'later', problem: 'x', later: 1 }] }],
    ['later: a new scope', 'baseline:1', { scope: 'later', takenAt: 'then' }],
  ])('%s', async (_, name, note) => {
    const text = JSON.stringify(note);
    expect(kindOf(name).note.encode(await noteOf(name, text))).toBe(text);
  });

  test('a repair from before 0.4.0 has no marks', async () => {
    expect(await (await listWith('marks of repair:')).from(0)).toBeNull();
  });

  test('the table mark of 0.4.0 counts whatever its text is', async () => {
    const ledger = await Ledger.read(new RecordingLists({ 'table mark': '{' }), PIPELINE);
    expect(ledger.has(records.TABLE_MARK)).toBe(true);
  });
});

describe('damage', () => {
  const JSON_NOTES = [
    'contents',
    'servers',
    'server since',
    'refuted',
    'gap:2',
    'expired keys:1',
    'baseline:1',
    'start from',
    'keys:r',
    'backlog:b',
    'rebuilt:1',
  ];

  test.each([
    ...JSON_NOTES.flatMap((name) => [
      [name, '{"secret'],
      [name, '["secret"]'],
    ]),
    ['gap:2', JSON.stringify({ ...GAP, state: 'secret' })],
    ['gap:2', JSON.stringify({ ...GAP, isAccepted: 'false' })],
    ['baseline:1', '{"scope":"all"}'],
    ['expired keys:1', '{"list":"origin","page":0,"keysChangedAt":"","starts":null}'],
    ['repair:p', 'secret'],
    ['repair:p', ' '],
    ['keys changed', 'secret'],
    ['contents changed', 'secret'],
  ])('%s = %s is an error that names the record and does not quote it', async (name = '', text = '') => {
    const error: unknown = await noteOf(name, text).catch((thrown: unknown) => thrown);
    expect(error).toMatchObject({ ...CORRUPT, message: expect.stringContaining(`"${name}"`) as string });
    expect(String(error)).not.toContain('secret');
    expect(error).not.toHaveProperty('cause');
  });

  test.each([
    ...['check', 'repairs', 'horizon'].flatMap((name) => [
      [name, '{'],
      [name, '{}'],
    ]),
    ...['check', 'repairs', 'refuted', 'server since', 'backlog:b', 'expired keys:1'].map((name) => [
      name,
      'null',
    ]),
    ['repair:p', ''],
  ])('%s = %s counts as absent', async (name = '', text = '') => {
    expect(await noteOf(name, text)).toBeNull();
  });

  test.each(['start:', 'incomplete:', 'rebuilt:'])('an item of %s is checked', async (name) => {
    await expect((await listWith(name, ['{}'])).items(1)).rejects.toMatchObject(CORRUPT);
  });

  test('a broken link does not pass for the end of the expired keys', async () => {
    const list = (await listWith('expired key digests:', null, ['x', 'digest'])) as PagedList<never, string>;
    await expect(list.readLinked(1)).rejects.toMatchObject(CORRUPT);
  });

  test('a damaged note leaves the others readable, and can be restored', async () => {
    const lists = new RecordingLists({ 'gap:2': '{', origin: '1' });
    expect((await Ledger.read(lists, PIPELINE)).get(records.ORIGIN)).toBe('1');
    await lists.setNote(PIPELINE, 'gap:2', JSON.stringify(GAP));
    expect((await Ledger.read(lists, PIPELINE)).each(records.GAP)).toEqual([['2', GAP]]);
  });

  test('a missing page ends `pages`, and `items` skips it', async () => {
    const list = await listWith('keys:', ['a'], null, ['c']);
    const pages: unknown[] = [];
    for await (const page of list.pages(3)) pages.push(page);
    expect([pages, await list.items(3)]).toEqual([[['a']], ['a', 'c']]);
  });
});
