import { expect, test } from 'vitest';
import { decide } from '../../src/identity/decide.js';
import type { Facts } from '../../src/identity/facts.js';
import { answersTo, OWN, type Story } from './stories.js';

const line = (more: Partial<Facts['startingLine']>): Partial<Facts> => ({
  startingLine: { ...OWN.startingLine, ...more },
});
const former = (...neighbours: { runsInBoth: boolean; beganEmpty: boolean }[]): Partial<Facts> => ({
  formerDatabases: [
    { offsetName: 'orders/shop.3f9a1c0e', storeAlong: { remedy: 'bring it along.' }, neighbours },
  ],
});
const REPLACED: Partial<Facts> = { tableChange: { kind: 'replaced', table: 'shop.outbox' } };
const REUSED: Partial<Facts> = { tableChange: { kind: 'reused id', id: '1' } };
const EMPTY = line({ wasEmpty: true });
const OLD_ROW = { ...EMPTY, rowBeforeSetup: '7' };
const NEW = line({ wasEmpty: true, isNew: true });

test.each<Story>([
  ['nothing has changed', {}, 'go'],
  ['the config names another table', line({ unseen: ['events'] }), 'refuse'],
  ['a table that had rows was replaced', REPLACED, 'refuse'],
  ['an id was reused', REUSED, 'refuse'],
  ['an id was reused in a new environment', { ...REUSED, ...line({ isNew: true }) }, 'refuse'],
  ['the config has other ids', { tableChange: { kind: 'other ids', table: 'shop.outbox' } }, 'refuse'],
  ['a transaction was open at a set-up beside staging', { ...former(), rowBeforeSetup: '7' }, 'go'],
  ['an empty table was replaced', { ...EMPTY, ...REPLACED }, 'go'],
  ['new rows beside a former pipeline', { ...EMPTY, ...former() }, 'go'],
  ['seed rows with old dates', OLD_ROW, 'go'],
  ['old rows in a replaced table', { ...OLD_ROW, ...REPLACED }, 'refuse'],
  ['old rows beside a former pipeline', { ...OLD_ROW, ...former() }, 'refuse'],
  [
    'the same, and another pipeline began empty',
    { ...OLD_ROW, ...former({ runsInBoth: false, beganEmpty: true }) },
    'refuse',
  ],
  [
    'the same, and another pipeline runs in both',
    { ...OLD_ROW, ...former({ runsInBoth: true, beganEmpty: false }) },
    'go',
  ],
  ['the same in an environment that was called new', { ...OLD_ROW, ...former(), ...NEW }, 'go'],
  ['the table was replaced after that', { ...OLD_ROW, ...former(), ...NEW, ...REPLACED }, 'refuse'],
])('a first start: %s', (_, facts, answer) => {
  expect(answersTo(['starting line'], facts)).toEqual([answer]);
});

test.each<[string, Facts['reader'], boolean]>([
  ['has never run', null, true],
  ['has only a namesake in another database', { relation: 'other', hasOffset: true }, true],
  ['has saved its first offset', { relation: 'reads', hasOffset: true }, false],
])('pruning, beside a pipeline that is set up and %s', (_, reader, waits) => {
  const problems = decide('prune', { ...OWN, isAwaited: true, reader }).map(({ problem }) => problem);
  expect(problems).toEqual(waits ? [expect.stringContaining('it is set up')] : []);
});
