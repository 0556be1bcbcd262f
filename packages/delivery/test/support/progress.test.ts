import { expect, test } from 'vitest';
import { decodeProgress, replacing, withoutRecords, withRecords } from '../../src/support/progress.js';

const identity = {
  system: '1',
  history: '',
  renumbered: 'no',
  controls: '4:2',
  checkpoint: '2.5',
  ahead: '{"server":"a","completed":[{"first":"20","last":"30"}]}',
};
const offset = { identity, watermark: 'snapshot:start', completed: [], epoch: 2, revision: 0, savedAt: '' };

test('the records of an offset are decoded', () => {
  expect(decodeProgress(offset)).toEqual({
    at: { kind: 'snapshot' },
    isCommitted: false,
    historyMark: '',
    isRenumbered: false,
    controls: { revision: 4, entries: 2 },
    checkpoint: '2.5',
    ahead: { server: 'a', completed: [{ first: '20', last: '30' }] },
  });
});

test('they are encoded as they were read', () => {
  expect(JSON.stringify(withRecords(identity, {}))).toBe(JSON.stringify(identity));
  expect(withoutRecords(identity)).toEqual({ system: '1' });
});

test('progress beyond the checkpoint that cannot be read counts as absent', () => {
  expect(decodeProgress({ ...offset, identity: { ahead: '{' } }).ahead).toBeUndefined();
});

test('a replacing offset names no checkpoint, and keeps the version of the holds', () => {
  expect(replacing(offset, { system: '2', checkpoint: '1.1', controls: '1:0' })).toEqual({
    system: '2',
    controls: '4:2',
  });
});
