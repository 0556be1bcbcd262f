import { expect, test } from 'vitest';
import type { Evidence } from '../../src/environment/evidence.js';
import { isFromElsewhere, isOtherEnvironment, recognized } from '../../src/environment/same-image.js';
import { answersTo, type Story } from './stories.js';

const evidence = (
  server: Evidence['server'],
  log: Evidence['log'],
  address: Evidence['address'],
  ...origins: string[]
): Evidence => ({ server, log, address, origins });

test.each<[story: string, Evidence, isOwn: boolean]>([
  ['the database was recreated on the running server', evidence('this', 'none', 'other'), true],
  ['the server has restarted', evidence('unknown', 'slot', 'same'), true],
  ['its volume has a new address', evidence('unknown', 'slot at position', 'other'), true],
  ['0.6.0 has saved it', evidence('unknown', 'slot', 'unknown'), true],
  ['a MySQL server has restarted', evidence('unknown', 'binlog', 'same'), true],
  ['staging', evidence('unknown', 'none', 'other'), false],
  ['staging beside 0.6.0', evidence('unknown', 'none', 'unknown'), false],
  ["staging has production's address in another network", evidence('unknown', 'none', 'same'), false],
  ['that staging has a slot, and production runs', evidence('other', 'slot', 'same'), false],
  ["staging's administrator has created its slot", evidence('unknown', 'slot', 'other'), false],
  ['staging on MySQL', evidence('unknown', 'binlog', 'other'), false],
])('an offset that the SQL store does not name: %s', (_, found, isOwn) => {
  expect(recognized([{ evidence: found }]) !== null).toBe(isOwn);
});

test('of several offsets the closest is taken, and none of two that are equally close', () => {
  const [old, own] = [evidence('unknown', 'slot', 'unknown'), evidence('unknown', 'slot', 'same')];
  expect(recognized([{ evidence: old }, { evidence: own }])?.evidence).toBe(own);
  expect(recognized([{ evidence: own }, { evidence: own }])).toBeNull();
});

test.each<[story: string, Evidence, isKept: boolean]>([
  ['another address of the running server', evidence('this', 'slot', 'other'), false],
  ['a restart', evidence('unknown', 'slot', 'same'), false],
  ['a restart since 0.6.0', evidence('unknown', 'slot', 'unknown'), false],
  ['a physical copy', evidence('unknown', 'slot at position', 'other'), true],
  ["a copy with production's address", evidence('other', 'slot', 'same'), true],
])('the offset at a reset: %s', (_, found, isKept) => {
  expect(isFromElsewhere(found)).toBe(isKept);
});

test.each<[story: string, Evidence, isIgnored: boolean]>([
  ['it has run beside this server', evidence('other', 'none', 'same'), true],
  ["it is where this pipeline's namesake is", evidence('unknown', 'none', 'other', 'live:5432'), true],
  ['it has been stopped since before a failover', evidence('unknown', 'none', 'other', 'old:5432'), false],
  ['it has a slot here', evidence('unknown', 'slot', 'other', 'live:5432'), false],
  ['it reads this server', evidence('this', 'binlog', 'other', 'live:5432'), false],
  ['it has this address', evidence('unknown', 'binlog', 'same', 'live:5432'), false],
])('another pipeline at pruning: %s', (_, found, isIgnored) => {
  expect(isOtherEnvironment(found, [evidence('unknown', 'none', 'other', 'live:5432')])).toBe(isIgnored);
});

const elsewhere = (canLeave: boolean): Story[1] => ({ savedElsewhere: { name: 'orders/shop.1', canLeave } });

test.each<Story>([
  ['an unused offset of this server', {}, 'go go go'],
  ['another server has saved it', elsewhere(true), 'go refuse go'],
  ['another server has saved it, and a reset would not change its name', elsewhere(false), 'go go go'],
  ['it is being saved', { nameInUse: 'orders/shop.1.2' }, 'go go refuse'],
])('a first claim, erasing and removing: %s', (_, facts, answers) => {
  expect(answersTo(['first claim', 'erase', 'remove'], facts).join(' ')).toBe(answers);
});
