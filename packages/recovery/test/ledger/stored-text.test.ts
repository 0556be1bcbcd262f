import type { Bookmark, HistoryEntry, HistoryStore, KeyMapping } from '@strandline/core';
import { completeHistory, type ProgressConfig } from '@strandline/delivery';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { FakeStore } from '../../../delivery/test/helpers/fixtures.js';
import { ExpiredKeysWriter } from '../../src/history/expired-keys-writer.js';
import { expiredAmong } from '../../src/history/expired-keys.js';
import { HistoryNotes } from '../../src/history/notes.js';
import { RebuiltEvents } from '../../src/history/rebuilt-events.js';
import { backlogAt, removeBacklog, saveBacklog } from '../../src/key-replay/backlog.js';
import { KeyPlan } from '../../src/key-replay/plan.js';
import { acceptRows, baselineLists, idsOf } from '../../src/repair/baseline.js';
import { RepairPlan } from '../../src/repair/plan.js';
import { writeRepairRecord } from '../../src/repair/record.js';
import { StartPlan } from '../../src/repair/start-plan.js';
import { CheckProgress } from '../../src/verify/check-progress.js';
import type { VerifyContext } from '../../src/verify/context.js';
import { PIPELINE, RecordingLists } from './recording-lists.js';

/*
 * Every call that reaches the store, with the exact text. Other releases read that text, and safety after a failover depends on
 * the order of the writes, so a change here is a change of the stored format.
 */

const NOW = '2026-01-02T03:04:05.000Z';
const [A, B] = [
  { source: 'postgres', system: 'a' },
  { source: 'postgres', system: 'b' },
];
const SETTINGS = { asked: '{}', start: { after: '1', identity: A }, isOrigin: true, omissions: [] };

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['Date'], now: new Date(NOW) });
});
afterEach(() => {
  vi.useRealTimers();
});

async function* batches<T>(...all: T[][]): AsyncGenerator<T[]> {
  for (const one of all) yield await Promise.resolve(one);
}

async function collect<T>(pages: AsyncIterable<readonly T[]>): Promise<T[]> {
  const all: T[] = [];
  for await (const page of pages) all.push(...page);
  return all;
}

const numbers = (count: number): string[] => Array.from({ length: count }, (_, index) => String(index));
const entry = (id: string, key = 'k'): HistoryEntry => ({ id, key, position: id }) as HistoryEntry;
const notesOf = (lists: RecordingLists): Promise<HistoryNotes> => HistoryNotes.read(lists, PIPELINE);
const mapping = (outbox: string): KeyMapping => ({ contents: { outbox } }) as unknown as KeyMapping;
const rebuiltIn = (lists: RecordingLists): RebuiltEvents => new RebuiltEvents(lists, PIPELINE, () => 0);

const STORIES: { story: string; play: (lists: RecordingLists) => Promise<void>; calls: string[] }[] = [
  {
    story: 'facts that are noted once',
    async play(lists) {
      const notes = await notesOf(lists);
      for (const position of ['1', '2']) {
        await notes.setOrigin(position);
        await notes.setMoved();
        await notes.setDeletedRows();
      }
    },
    calls: ['read notes', 'origin = 1', `moved = ${NOW}`, `deleted = ${NOW}`],
  },
  {
    story: 'changes of the mapping',
    async play(lists) {
      const notes = await notesOf(lists);
      await notes.setKeysChanged();
      for (const one of [undefined, mapping('a'), mapping('a'), mapping('b')]) await notes.setContents(one);
    },
    calls: [
      'read notes',
      `keys changed = ${NOW}`,
      `types since = ${NOW}`,
      'contents = {"outbox":"a"}',
      `contents changed = ${NOW}`,
      'contents = {"outbox":"b"}',
    ],
  },
  {
    story: 'a change of server, whose log the table refutes',
    async play(lists) {
      const notes = await notesOf(lists);
      for (const server of [A, A, B, B]) await notes.addServer({ ...server, slot: 's' }, '7');
      await notes.setRefuted({ watermark: '9', identity: B });
    },
    calls: [
      'read notes',
      'servers = [{"source":"postgres","system":"a"}]',
      'servers = [{"source":"postgres","system":"a"},{"source":"postgres","system":"b"}]',
      'server since = {"identity":{"source":"postgres","system":"b"},"watermark":"7"}',
      'refuted = {"identity":{"source":"postgres","system":"b"},"watermark":"9"}',
    ],
  },
  {
    story: 'a gap that is opened, repaired, and opened elsewhere',
    async play(lists) {
      const notes = await notesOf(lists);
      await notes.setGap('2', { endsAt: '5' });
      await notes.setGap('2', {
        doubts: [{ code: 'deleted-rows', problem: 'x' }],
        state: 'compared',
        plan: 'p',
      });
      await notes.setGap('2', { endsAt: '6' });
    },
    calls: [
      'read notes',
      `gap:2 = {"at":"${NOW}","state":"open","plan":null,"doubts":[],"isAccepted":false,"endsAt":"5"}`,
      `gap:2 = {"at":"${NOW}","state":"repaired","plan":"p","doubts":[{"code":"deleted-rows","problem":"x"}],"isAccepted":false,"endsAt":"5"}`,
      `gap:2 = {"at":"${NOW}","state":"open","plan":null,"doubts":[],"isAccepted":false,"endsAt":"6"}`,
    ],
  },
  {
    story: 'a gap with a field of a later release',
    async play(lists) {
      const later = '{"later":1,"isAccepted":false,"doubts":[],"plan":null,"state":"open","at":"then"}';
      await lists.setNote(PIPELINE, 'gap:2', later);
      await (await notesOf(lists)).setGap('2', { isAccepted: true });
    },
    calls: [
      'gap:2 = {"later":1,"isAccepted":false,"doubts":[],"plan":null,"state":"open","at":"then"}',
      'read notes',
      'gap:2 = {"at":"then","state":"open","plan":null,"doubts":[],"isAccepted":true,"later":1}',
    ],
  },
  {
    story: 'accepted rows',
    async play(lists) {
      await acceptRows(lists, PIPELINE, batches(['1', '2'], ['3']));
      for (const { list } of await baselineLists(lists, PIPELINE))
        expect(await collect(idsOf(lists, PIPELINE, list))).toEqual(['1', '2', '3']);
    },
    calls: [
      'baseline:<id>[0] = 1 2',
      'baseline:<id>[1] = 3',
      `baseline:<id> = {"scope":"accepted","takenAt":"${NOW}"}`,
      'read notes',
      'read baseline:<id>[0]',
      'read baseline:<id>[1]',
      'read baseline:<id>[2]',
    ],
  },
  {
    story: 'a repair that replaces an unfinished one',
    async play(lists) {
      await new RepairPlan(lists, PIPELINE, 'old').begin();
      const plan = new RepairPlan(lists, PIPELINE, 'p');
      const rows = numbers(202).map((id) => ({ id, mark: `m${id}` }));
      await plan.begin();
      const size = await plan.write(batches(rows.slice(0, 3), [], rows.slice(3)));
      await plan.noteDeletedRows();
      await plan.finish(size);
      await plan.removeOthers();
      const at = { plan: 'p', row: 199, log: '1' };
      expect(await collect(plan.remaining(at))).toEqual(['199', '200', '201']);
      expect(await plan.marksAfter(at)).toEqual(['m199']);
      await plan.remove();
    },
    calls: [
      'repair:old = ',
      'repair:p = ',
      'repair:p[0] = 100 items',
      'marks of repair:p[0] = 100 items',
      'repair:p[1] = 100 items',
      'marks of repair:p[1] = 100 items',
      'repair:p[2] = 200 201',
      'marks of repair:p[2] = m200 m201',
      'read notes',
      `gap:p = {"at":"${NOW}","state":"repaired","plan":"p","doubts":[{"code":"deleted-rows","problem":"Missing rows were deleted before the repair could deliver them."}],"isAccepted":false}`,
      'read notes',
      'repair:p = 202',
      'read notes',
      'read notes',
      'remove marks of repair:old',
      'remove repair:old',
      'read notes',
      'read repair:p[1]',
      'read repair:p[2]',
      'read marks of repair:p[1]',
      'remove marks of repair:p',
      'remove repair:p',
    ],
  },
  {
    story: 'two attempts at one automatic repair, and another repair',
    async play(lists) {
      for (const after of ['1', '1', '2'])
        await writeRepairRecord(lists, PIPELINE, { code: 'X', rows: 3, after });
    },
    calls: [
      'read notes',
      `repairs = {"number":1,"at":"${NOW}","code":"X","rows":3,"after":"1"}`,
      'read notes',
      `repairs = {"number":1,"at":"${NOW}","code":"X","rows":3,"after":"1"}`,
      'read notes',
      `repairs = {"number":2,"at":"${NOW}","code":"X","rows":3,"after":"2"}`,
    ],
  },
  {
    story: 'a start from another pipeline, with one large entry',
    async play(lists) {
      await lists.setNote(PIPELINE, 'start:old', '');
      const entries = numbers(501).map((id) => entry(id, id === '1' ? 'k'.repeat(4 * 1_024 * 1_024) : 'k'));
      await StartPlan.write(lists, PIPELINE, { pipeline: 'other', omissions: [] }, batches(entries));
      const plan = await StartPlan.load(lists, PIPELINE);
      expect(await plan?.after(499)).toEqual([entry('499')]);
      expect(plan && (await collect(plan.ids()))).toEqual(numbers(501));
      await plan?.update({ isOver: true });
      await plan?.removeEntries();
      expect(await plan?.after(0)).toBeNull();
    },
    calls: [
      'start:old = ',
      'read notes',
      'remove start:old',
      'start:<id> = ',
      'start:<id>[0] = 2 items',
      'start:<id>[2] = 498 items',
      'start:<id>[500] = {"id":"500","key":"k","position":"500"}',
      'read notes',
      'start from = {"pipeline":"other","omissions":[],"plan":"<id>","events":501,"isOver":false,"caughtUpAt":null}',
      'read notes',
      'read start:<id>[499]',
      'read start:<id>[0]',
      'read start:<id>[2]',

      'read start:<id>[0]',
      'read start:<id>[2]',
      'read start:<id>[500]',
      'start from = {"pipeline":"other","omissions":[],"plan":"<id>","events":501,"isOver":true,"caughtUpAt":null}',
      'remove start:<id>',
      'read start:<id>[0]',
    ],
  },
  {
    story: 'a replay of several keys',
    async play(lists) {
      const name = { lists, pipeline: PIPELINE, replay: 'r' };
      const plan = KeyPlan.draft(name, numbers(401), { ...SETTINGS, server: 's' });
      await plan.store();
      plan.take(2);
      plan.report('0', 'why');
      await plan.save();
      plan.setUnsettled('1', true);
      await plan.save();
      expect(await KeyPlan.load(name)).toMatchObject({
        keys: numbers(401),
        incomplete: new Map([['0', { key: '0', reason: 'why' }]]),
        unsettled: new Set(['1']),
      });
    },
    calls: [
      'remove keys:r',
      'remove incomplete:r',
      'keys:r[0] = 400 items',
      'keys:r[1] = 400',
      'keys:r = {"asked":"{}","start":{"after":"1","identity":{"source":"postgres","system":"a"}},"isOrigin":true,"omissions":[],"server":"s","next":0,"pending":[],"failed":[],"reportPages":0,"pages":2,"digest":"412c1d4c226f7a5764f509294faf1f4c"}',
      'incomplete:r[0] = {"key":"0","reason":"why"}',
      'keys:r = {"asked":"{}","start":{"after":"1","identity":{"source":"postgres","system":"a"}},"isOrigin":true,"omissions":[],"server":"s","next":2,"pending":["0","1"],"failed":[],"reportPages":1,"pages":2,"digest":"412c1d4c226f7a5764f509294faf1f4c"}',
      'incomplete:r[1] = {"key":"1","isUnsettled":true}',
      'keys:r = {"asked":"{}","start":{"after":"1","identity":{"source":"postgres","system":"a"}},"isOrigin":true,"omissions":[],"server":"s","next":2,"pending":["0","1"],"failed":[],"reportPages":2,"pages":2,"digest":"412c1d4c226f7a5764f509294faf1f4c"}',
      'read notes',
      'read keys:r[0]',
      'read keys:r[1]',
      'read incomplete:r[0]',
      'read incomplete:r[1]',
    ],
  },
  {
    story: 'a replay of long keys',
    async play(lists) {
      const keys = ['a', 'b', 'c'].map((key) => key.repeat(100_000));
      await KeyPlan.draft({ lists, pipeline: PIPELINE, replay: 'r' }, keys, SETTINGS).store();
    },
    calls: [
      'remove keys:r',
      'remove incomplete:r',
      'keys:r[0] = 2 items',
      'keys:r[1] = 1 items',
      'keys:r = {"asked":"{}","start":{"after":"1","identity":{"source":"postgres","system":"a"}},"isOrigin":true,"omissions":[],"next":0,"pending":[],"failed":[],"reportPages":0,"pages":2,"digest":"3910d0dd0e5288ed1f492a6e2f175cef"}',
    ],
  },
  {
    story: 'the events of three rebuilds',
    async play(lists) {
      const [rebuilt, end] = [rebuiltIn(lists), { until: '9', committedBy: NOW }];
      await rebuilt.add(new Map(), end);
      await rebuilt.add(new Map([['k', new Set(numbers(5_001))]]), end);
      await rebuilt.load();
      await rebuilt.add(new Map([['k'.repeat(100_000), new Set(numbers(4))]]), { ...end, run: 'r' });
      await rebuilt.removeSettled('9', () => Promise.resolve(false));
    },
    calls: [
      'rebuilt:<id>[0] = 5000 items',
      'rebuilt:<id>[1] = ["k","5000"]',
      `rebuilt:<id> = {"pages":2,"order":1,"until":"9","committedBy":"${NOW}"}`,
      'read notes',
      'read rebuilt:<id>[0]',
      'read rebuilt:<id>[1]',
      'rebuilt:<id>[0] = 3 items',
      'rebuilt:<id>[1] = 1 items',
      `rebuilt:<id> = {"pages":2,"order":2,"until":"9","committedBy":"${NOW}","run":"r"}`,
      'remove rebuilt:<id>',
    ],
  },
  {
    story: 'the backlog of a bookmark',
    async play(lists) {
      const bookmark = { name: 'deploy', createdAt: NOW } as Bookmark;
      const offsets = new FakeStore();
      await offsets.claim(PIPELINE, { identity: A, watermark: '4' });
      const letters = numbers(10_001).map((key) => ({ id: key, state: 'waiting', event: { key } }));
      const client = { list: () => Promise.resolve(letters.splice(0)), close: () => Promise.resolve() };
      const deadLetters = { desk: () => client };
      const config = { name: PIPELINE, source: {}, offsets, deadLetters } as unknown as ProgressConfig;
      await saveBacklog(config, lists, bookmark, 'now', new AbortController().signal);
      vi.spyOn(offsets.bookmarks, 'get').mockResolvedValue(bookmark);
      expect((await backlogAt({ bookmark: 'deploy' }, config, lists)).keys).toEqual(numbers(10_001));
      await removeBacklog(lists, PIPELINE, 'deploy');
    },
    calls: [
      'backlog:b7bd55c11b781b0ccc43aa6e57f9dadf0660e9d1[0] = 10000 items',
      'backlog:b7bd55c11b781b0ccc43aa6e57f9dadf0660e9d1[1] = 10000',
      `backlog:b7bd55c11b781b0ccc43aa6e57f9dadf0660e9d1 = {"createdAt":"${NOW}","offset":{"watermark":"4","identity":{"source":"postgres","system":"a"}},"since":null,"pages":2}`,
      'read notes',
      'read backlog:b7bd55c11b781b0ccc43aa6e57f9dadf0660e9d1[0]',
      'read backlog:b7bd55c11b781b0ccc43aa6e57f9dadf0660e9d1[1]',
      'remove backlog:b7bd55c11b781b0ccc43aa6e57f9dadf0660e9d1',
    ],
  },
  {
    story: 'the progress of a comparison',
    async play(lists) {
      const progress = new CheckProgress({ lists, pipeline: PIPELINE } as unknown as VerifyContext);
      await progress.load('s');
      vi.advanceTimersByTime(5_000);
      const counts = { entries: 3, kept: 2, keptBeforeGaps: 1, gone: 1, deleted: 0 };
      await progress.saveIfDue(counts);
      await progress.remove();
    },
    calls: [
      'read notes',
      'check = {"subject":"s","at":1767323050000,"counts":{"entries":3,"kept":2,"keptBeforeGaps":1,"gone":1,"deleted":0}}',
      'remove check',
    ],
  },
  {
    story: 'two owners expire two segments, and the second one twice',
    async play(lists) {
      const span = { id: 1, after: '0', through: '9', since: NOW, obsolete: false };
      let expiring: HistoryEntry[] = [];
      const store = completeHistory({
        state: () => Promise.resolve({ epoch: 1, spans: [span] }),
        rememberedChecksums: () => batches([{ id: '0', checksum: null }]),
        read: () => batches(expiring),
      } as unknown as HistoryStore);
      const outbox = { read: () => Promise.resolve([{ id: '0', key: 'remembered', type: null }]) };
      const address = { lists, store, pipeline: PIPELINE };
      await (await notesOf(lists)).setOrigin('0');
      for (const [epoch, id, key] of [
        [1, 1, 'a'],
        [2, 2, 'b'],
        [2, 2, 'c'],
      ] as const) {
        expiring = [{ ...entry(String(id), key), transaction: { commitTime: NOW } as never }];
        const { signal } = new AbortController();
        const options = {
          ...address,
          epoch,
          signal,
          compare: () => 0,
          outbox: () => Promise.resolve(outbox as never),
        };
        await new ExpiredKeysWriter(options).update({
          id,
          span: 1,
          last: String(id),
          ids: [String(id)],
        } as never);
      }
      const expired = ['remembered', 'a', 'b', 'c'];
      expect(await expiredAmong(address, new Set([...expired, 'whole']))).toEqual(new Set(expired));
    },
    calls: [
      'read notes',
      'origin = 0',
      'read notes',
      'expired keys:1 = {"list":"expired key digests:1","page":0,"keysChangedAt":"","starts":null}',
      'expired key digests:1[1] = 0 yDVDYf5W',
      'expired key digests:1[2] = 1 ypeBEsob',
      'expired keys:1 = {"list":"expired key digests:1","page":2,"keysChangedAt":"","starts":{"1":["0","1"]}}',
      'read notes',
      'read expired key digests:1[2]',
      'read expired key digests:1[1]',
      'expired key digests:1[4] = 2 PiPoFgA5',
      'expired keys:2 = {"list":"expired key digests:1","page":4,"keysChangedAt":"","starts":{"1":["0","2"]}}',
      'remove expired keys:1',
      'read notes',
      'read expired key digests:1[4]',
      'read expired key digests:1[2]',
      'read expired key digests:1[1]',
      'read expired key digests:1[4]',
      'expired key digests:1[4] = 2 PiPoFgA5 Ln0sA6lQ',
      'expired keys:2 = {"list":"expired key digests:1","page":4,"keysChangedAt":"","starts":{"1":["0","2"]}}',
      'read notes',
      'read expired key digests:1[4]',
      'read expired key digests:1[2]',
      'read expired key digests:1[1]',
    ],
  },
];

test.each(STORIES)('$story', async ({ play, calls }) => {
  const lists = new RecordingLists();
  await play(lists);
  expect(lists.calls).toEqual(calls);
});
