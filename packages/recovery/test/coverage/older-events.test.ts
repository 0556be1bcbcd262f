import { describe, expect, test } from 'vitest';
import { stateOfOlderRows } from '../../src/coverage/deleted-rows.js';
import { judgeOlderEvents } from '../../src/coverage/older-events.js';
import * as act from './story.js';
import { RUNS, tell, type Act } from './story.js';

/** The events 1 (key a) and 2 (key b) have expired. The history has 3 (key a) and 4 (key c). */
const EXPIRED = [...RUNS, act.historyExpires, act.commits('ac'), act.catchesUp];
/** The same events, but the history was turned on after 2. */
const LATE = [act.runsWithoutHistory('ab'), act.starts, act.commits('ac'), act.catchesUp];

describe('the rows of the events before a position', () => {
  test.each<[string, readonly Act[], string, string]>([
    ['no event precedes it', RUNS, 'p0', 'unseen'],
    ['the events are recorded, and the table has them', RUNS, 'p2', 'kept'],
    ['one of those rows is deleted', [...RUNS, act.deletesRow(1)], 'p2', 'deleted'],
    ['only a later row is deleted', [...RUNS, act.deletesRow(2)], 'p1', 'kept'],
    ['the events have expired, and the table has them', EXPIRED, 'p2', 'kept'],
    ['a row was deleted after its event expired', [...EXPIRED, act.deletesRow(2)], 'p2', 'deleted'],
    [
      'a row was deleted first, so that no id is left',
      [...RUNS, act.deletesRow(2), act.historyExpires],
      'p2',
      'deleted',
    ],
    ['a row was updated, or its id reused', [...EXPIRED, act.updatesRow(1)], 'p2', 'changed'],
  ])('when %s', async (_, story, position, state) => {
    const stage = await tell(story);
    expect(await stateOfOlderRows(await stage.timeline(), await stage.source.outbox(), position)).toBe(state);
  });
});

describe('what a rebuild of the keys a and c lacks, if the history begins after the event 2', () => {
  const [HISTORY, TABLE] = [false, true];

  test.each<[string, readonly Act[], boolean, readonly string[], readonly string[]]>([
    ['only a has an expired event, and the table is not read', EXPIRED, HISTORY, ['rows left out'], []],
    ['the table is read, and has it', EXPIRED, TABLE, [], []],
    ['its row is deleted', [...EXPIRED, act.deletesRow(1)], TABLE, ['rows deleted'], []],
    [
      'the row of b is deleted, and nothing shows whose it was',
      [...EXPIRED, act.deletesRow(2)],
      TABLE,
      ['rows deleted'],
      [],
    ],
    ['a row has other content now', [...EXPIRED, act.updatesRow(2)], TABLE, ['rows unknown'], []],
    [
      'the history began late, so any key may have lost rows',
      LATE,
      TABLE,
      ['rows unknown'],
      ['rows unknown'],
    ],
    ['it began late, and the table is not read', LATE, HISTORY, ['rows left out'], ['rows unknown']],
    [
      'it began late, and a recorded row is deleted',
      [...LATE, act.deletesRow(3)],
      TABLE,
      ['rows deleted'],
      ['rows deleted'],
    ],
    [
      'a row of c was never delivered, and no gap explains that',
      [...EXPIRED, ({ source }) => source.table.push({ ...source.table[3], id: '0' } as never)],
      TABLE,
      [],
      ['row missed'],
    ],
  ])('when %s', async (_, story, fromTable, ofA, ofC) => {
    const stage = await tell(story);
    const timeline = await stage.timeline();
    const { rows, ...older } = await judgeOlderEvents(timeline, {
      after: 'p2',
      keptUntil: 'p4',
      isOrigin: false,
      outbox: await stage.config.source.outbox(timeline.request.opening),
      fromTable,
      acceptOrder: false,
      isStrict: true,
      keys: new Set(['a', 'c']),
    });
    await rows?.join.close();
    const causesOf = (key: string) => older.omissionsOf(key).map(({ cause }) => cause);
    expect({ a: causesOf('a'), c: causesOf('c') }).toEqual({ a: ofA, c: ofC });
  });
});
