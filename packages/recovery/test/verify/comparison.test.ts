import { overlay } from '@strandline/delivery';
import { expect, test } from 'vitest';
import { position } from '../../../delivery/test/helpers/fixtures.js';
import { IDENTITY } from '../../../delivery/test/helpers/scripted-log.js';
import { acceptChanged } from '../../src/verify/changed-rows.js';
import { refuteLog } from '../../src/verify/change-of-server.js';
import type { Compared } from '../../src/verify/comparison.js';
import { recordedRanges } from '../../src/verify/recorded-ranges.js';
import { acceptReformatted } from '../../src/verify/reformatted.js';
import { whyUnsafe } from '../../src/verify/safety.js';
import {
  catchesUp,
  commits,
  deletesRow,
  historyExpires,
  logIsGoneThrough,
  LOSES_LOG,
  operatorMovesOffsetTo,
  RUNS,
  SKIPS,
  starts,
  updatesRow,
  type Act,
} from '../coverage/story.js';
import { bypassesLog, compared, contextAfter, logs } from './context.js';

const EXPIRED = [...RUNS, historyExpires];
const LOSES_3 = [commits('c'), logIsGoneThrough(3)];
const LATE = 'after newer events';
const CHANGED = { doubts: ['reused-ids'], risks: ['before earlier ones', 'differ from their records (1)'] };
const changesKeys: Act = async (stage) => (await stage.notes()).setKeysChanged();

interface Expected {
  readonly missing?: string;
  readonly doubts?: readonly string[];
  readonly risks?: readonly string[];
}

test.each<[string, string, readonly Act[], Expected]>([
  ['all rows were delivered', 'complete', RUNS, {}],
  ['rows wait in the log', 'complete', [...RUNS, commits('ab')], {}],
  ['rows are older than the history', 'complete', [commits('ab'), ...RUNS], {}],
  ['entries have expired', 'complete', EXPIRED, {}],
  ['rows were deleted or updated without a gap', 'complete', [...RUNS, deletesRow(1), updatesRow(2)], {}],
  ['a row of a new key bypassed the log', 'missing', [...RUNS, bypassesLog('c', 9)], { missing: '9' }],
  ['a row of a known key did', 'missing', [...RUNS, bypassesLog('a', 9)], { missing: '9', risks: [LATE] }],
  ['its key may have expired', 'missing', [...EXPIRED, bypassesLog('c', 9)], { missing: '9', risks: [LATE] }],
  ['an operator skipped rows', 'missing', SKIPS, { missing: '3,4', risks: [LATE] }],
  [
    'the skipped rows and an older one are gone',
    'unknown',
    [...SKIPS, ...[1, 3, 4].map(deletesRow)],
    { doubts: ['deleted-rows'] },
  ],
  ['the log is lost', 'missing', LOSES_LOG, { missing: '3,4' }],
  ['a part of it is lost', 'missing', [...RUNS, ...LOSES_3, commits('a')], { missing: '3' }],
  ['a lost log has left no row', 'missing', [...RUNS, ...LOSES_3, deletesRow(3)], {}],
  [
    'the log is lost, and rows get deleted',
    'missing',
    [...LOSES_LOG, deletesRow(1)],
    { missing: '3,4', doubts: ['deleted-rows'] },
  ],
  [
    'a row of the gap has an old id',
    'missing',
    [...LOSES_LOG, updatesRow(1)],
    { missing: '1,3,4', ...CHANGED },
  ],
  [
    'it differs only in its key',
    'missing',
    [...LOSES_LOG, bypassesLog('c', 1)],
    { missing: '1,3,4', ...CHANGED },
  ],
  [
    'it has an expired id',
    'missing',
    [...EXPIRED, ...LOSES_3, bypassesLog('c', 1)],
    { missing: '1,3', ...CHANGED },
  ],
  [
    'the mapping has changed, and no row has its recorded key',
    'missing',
    [...LOSES_LOG, changesKeys, bypassesLog('x', 1), bypassesLog('y', 2)],
    { missing: '3,4', doubts: ['reused-ids'], risks: ['before earlier ones'] },
  ],
  ['one row still has it', 'missing', [...LOSES_LOG, changesKeys, bypassesLog('x', 1)], { missing: '3,4' }],
  [
    'it has an id from before the history',
    'missing',
    [commits('a'), starts, commits('b'), catchesUp, ...LOSES_3, bypassesLog('c', 1)],
    { missing: '1,3', doubts: ['reused-ids', 'unrecorded'], risks: CHANGED.risks },
  ],
])('if %s, verify says %s', async (_, verdict, story, { missing = '', doubts = [], risks = [] }) => {
  const { report } = await compared(await contextAfter(story));
  expect(report.missingRows.map(({ id }) => id).join()).toBe(missing);
  expect(report.doubts.map(({ code }) => code)).toEqual(doubts);
  expect(report.risks).toEqual(risks.map((risk): unknown => expect.stringContaining(risk)));
  expect(report.verdict).toBe(verdict);
});

test.each<[string, string | null, readonly Act[]]>([
  ['the rows are kept', null, LOSES_LOG],
  ['rows get deleted', 'to be in the table', [...LOSES_LOG, deletesRow(1)]],
  ['a row differs from its record', 'reused', [...LOSES_LOG, updatesRow(1)]],
  [
    'an operator has skipped rows',
    'offset was moved',
    [
      ...RUNS,
      commits('c'),
      operatorMovesOffsetTo(3),
      starts,
      commits('a'),
      catchesUp,
      commits('d'),
      logIsGoneThrough(5),
    ],
  ],
])('if %s, the objection to an unattended repair is: %s', async (_, objection, story) => {
  const context = await contextAfter(story);
  const why = await whyUnsafe(context, await compared(context));
  expect(why).toEqual(objection && expect.stringContaining(objection));
});

test('an unattended repair also needs an order, deliverable rows, a lost log and an intact store', async () => {
  const context = await contextAfter(LOSES_LOG);
  const safe = await compared(context);
  const { report, log } = safe;
  const why = (change: Partial<Compared>): Promise<string | null> =>
    whyUnsafe(context, { ...safe, ...change });
  expect(await why({ report: { ...report, risks: ['Two rows tie.'] } })).toContain('Two rows tie.');
  expect(await why({ report: { ...report, undeliverable: 1 } })).toContain('cannot be turned into events');
  expect(await why({ report: { ...report, gap: { kind: 'unusable', code: '', problem: '' } } })).toContain(
    'for an operator to decide',
  );
  expect(
    await why({ log: { ...log, resume: null, offset: { ...log.offset, behind: 'SQL store' } } }),
  ).toContain('gone back in time');
});

test.each<[string, string | undefined, readonly Act[]]>([
  ['continues the offset', undefined, [...RUNS, commits('ab')]],
  ['omits a row', 'omits row 9', [...RUNS, bypassesLog('a', 9)]],
  ['omits a row with an old id', 'row 2 differs from its record', [...RUNS, bypassesLog('a', 2)]],
  ['omits one with an expired id', 'row 2 differs from its record', [...EXPIRED, bypassesLog('a', 2)]],
  ['omits one that differs only in its payload', 'row 2 differs from its record', [...RUNS, updatesRow(2)]],
  ['has a delivered event after the offset', 'row 2 is not where', [...RUNS, logs('b', 2)]],
  ['has its id with another key', undefined, [...RUNS, logs('c', 2)]],
  ['has its id with another payload', undefined, [...RUNS, logs('b', 2, { payloadText: '1' })]],
])("if a new server's log %s, the objection is: %s", async (_, objection, story) => {
  const context = await contextAfter(story, { isUnproven: () => Promise.resolve(true) });
  expect((await refuteLog(context, 'start'))?.message).toEqual(
    objection && expect.stringContaining(objection),
  );
});

test.each<[string, readonly Act[]]>([
  ['payload', [...LOSES_LOG, updatesRow(1)]],
  ['key', [...LOSES_LOG, bypassesLog('c', 1)]],
  [
    'payload, and older than the history,',
    [commits('a'), starts, commits('b'), catchesUp, commits('ab'), logIsGoneThrough(4), updatesRow(1)],
  ],
  ['key, after its entry has expired', [...EXPIRED, commits('ab'), logIsGoneThrough(4), bypassesLog('c', 1)]],
])('a row with another %s needs no repair once it is accepted', async (_, story) => {
  const context = await contextAfter(story);
  await expect(acceptChanged(context, 2)).rejects.toThrow('is 1, and not 2');
  expect((await compared(context)).report).toMatchObject({
    changed: 1,
    missingRows: [{ id: '1', changed: true }, {}, {}],
  });
  await acceptChanged(context, 1);
  const after = await compared(context);
  expect(after.report.missingRows.map(({ id }) => id)).toEqual(['3', '4']);
  expect(await whyUnsafe(context, { ...after, orderProblem: null })).toBeNull();
});

test.each<[string, readonly string[], readonly Act[]]>([
  ['rows of the gap', [], []],
  ['a forgotten row that has come back', [LATE], [bypassesLog('a', 0)]],
])('where expired rows get deleted, a repair of %s has the risks %j', async (_, risks, returns) => {
  const forgets: Act = async (stage) => (await stage.notes()).setDeletedRows();
  const context = await contextAfter([...LOSES_LOG, forgets, ...returns]);
  const outbox = overlay(context.outbox, {
    orderValues: (ids) => {
      const ranks = new Map(ids.map((id) => [id, BigInt(id)]));
      return Promise.resolve([
        { table: 'outbox', columns: [], counter: null, rows: new Map(), rankedBy: 'id', ranks },
      ]);
    },
  });
  const { report } = await compared({ ...context, outbox });
  expect(report.risks).toEqual(risks.map((risk): unknown => expect.stringContaining(risk)));
});

test('after a gap, a row counts as reformatted only once it is accepted as the recorded event', async () => {
  const context = await contextAfter([...SKIPS, updatesRow(1)]);
  await acceptChanged(context, 1);
  expect(await acceptReformatted(context)).toEqual({ accepted: 1, refused: 0 });
  expect((await compared(context)).report.changed).toBeUndefined();
});

test.each<[string, number, number, readonly Act[]]>([
  ['no row has changed', 0, 0, RUNS],
  ['the log since a changed row is whole', 1, 0, [...RUNS, updatesRow(1)]],
  ['a gap follows it', 0, 1, [...SKIPS, updatesRow(1)]],
  ['the log has its id again', 0, 1, [...RUNS, updatesRow(1), logs('a', 1, { payloadText: '"changed"' })]],
  ['its event is still unread', 0, 1, [...RUNS, commits('a'), updatesRow(3)]],
])('if %s, %i rows are accepted as reformatted and %i refused', async (_, accepted, refused, story) => {
  expect(await acceptReformatted(await contextAfter(story))).toEqual({ accepted, refused });
});

test('a repair keeps a settled range only as far as the history confirms it', async () => {
  const context = await contextAfter([...RUNS, commits('ab')]);
  const resume = {
    identity: IDENTITY,
    watermark: position(0),
    completed: [{ first: position(2), last: position(4) }],
  };
  expect(await recordedRanges(context, resume, null)).toEqual([{ first: position(2), last: position(2) }]);
  expect(await recordedRanges(context, resume, { ...resume, completed: [] })).toEqual([]);
});
