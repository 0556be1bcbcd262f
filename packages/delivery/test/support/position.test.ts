import { expect, test } from 'vitest';
import {
  decodePosition,
  EARLIER_LOG,
  earlierPosition,
  olderRowPosition,
  recordedPosition,
  repairPosition,
} from '../../src/support/position.js';

const plan = '0123456789abcdef';

test.each([
  ['16/B374D848:3', { kind: 'log' }],
  ['snapshot:start', { kind: 'snapshot' }],
  ['snapshot:["42"]', { kind: 'snapshot' }],
  ['snapshot:["repair","a shop","1","x"]', { kind: 'snapshot' }],
  ['snapshot:["older row",', { kind: 'snapshot' }],
  [`snapshot:["repair","${plan}","7","0/1:0"]`, { kind: 'repair', plan, row: 7, log: '0/1:0' }],
  ['snapshot:["older row","2","id","0/1:0"]', { kind: 'older row', row: 2, id: 'id', history: '0/1:0' }],
  [EARLIER_LOG, { kind: 'earlier log', recorded: null }],
  ['snapshot:["earlier log","3","0/1:2"]', { kind: 'earlier log', recorded: { span: 3, position: '0/1:2' } }],
])('%s is decoded', (text, decoded) => {
  expect(decodePosition(text)).toEqual(decoded);
});

test('positions are written as released versions stored them, also inside each other', () => {
  const repair = repairPosition({ plan, row: 7, log: '0/1:0' });
  expect(repair).toBe(`snapshot:["repair","${plan}","7","0/1:0"]`);
  expect(olderRowPosition({ row: 0, id: '', history: '0/1:0' })).toBe(
    'snapshot:["older row","0","","0/1:0"]',
  );
  expect(earlierPosition(3, '0/1:2')).toBe('snapshot:["earlier log","3","0/1:2"]');
  expect(recordedPosition(earlierPosition(3, repair))).toBe(repair);
});
