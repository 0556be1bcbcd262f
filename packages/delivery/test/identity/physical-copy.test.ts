import { expect, test } from 'vitest';
import { StrandlineError } from '@strandline/core';
import { decide } from '../../src/identity/decide.js';
import type { Facts, Intent, LastOwner } from '../../src/identity/facts.js';
import { judge } from '../../src/identity/judge.js';
import { answersTo, OWN, type Story } from './stories.js';

const DOWN = new StrandlineError('OFFSETS_UNAVAILABLE', 'The store is down.', 'Wait.', { transient: true });
const CORRUPT = new StrandlineError('OFFSETS_CORRUPT', 'The offset is damaged.', 'Reset it.');
const INTENTS: Intent[] = [
  'read',
  'stop',
  'change',
  'start',
  'repair',
  'replace',
  'force',
  'take over',
  'claim',
];

const PRODUCTION: LastOwner = { address: 'db:3306', server: 'first', isCommitted: true, isRecent: true };
const OLDER: LastOwner = { isCommitted: true, isRecent: true };

/** A process at another address and server than production, which is saving its offset. */
const copy = (change: Partial<Facts> = {}, owner: LastOwner = PRODUCTION): Partial<Facts> => ({
  mayWatch: true,
  address: 'copy:3306',
  runningServer: 'second',
  lastOwner: owner,
  nextOwner: owner,
  ...change,
});
const IDLE = { nextOwner: null };
const LOCKED = { log: { isOwned: true, isUnrelated: false } };

const GO = 'go go go go go go go go go';
const REFUSED = 'go refuse refuse refuse refuse refuse refuse refuse refuse';

// prettier-ignore
test.each<Story>([
  ['a copy beside production', copy(),                                                                             REFUSED],
  ['the same with a wrong clock', copy({}, { ...PRODUCTION, isRecent: false }),                                    REFUSED],
  ['the same while another process has its lock', copy(LOCKED),                                                    REFUSED],
  ['a refused copy while production is down', copy({ ...IDLE, wasRefused: true }),                                 REFUSED],
  ['the same after a reset in production', copy({ wasRefused: true }, { ...PRODUCTION, isCommitted: false }),      REFUSED],
  ['a refused copy with its own keyPrefix', copy({ wasRefused: true, lastOwner: null }),                           GO],
  ['a new address after the owner has died', copy(IDLE),                                                           GO],
  ['the same, if a second process takes over first', copy({ nextOwner: { address: 'copy:3306' } }),                GO],
  ['a failover behind the same address', copy({ address: 'db:3306', wasRefused: true }),                           GO],
  ['a second address of the same server', copy({ runningServer: 'first', wasRefused: true }),                      GO],
  ['the same after a restart of the server', copy({ seenHere: ['first'] }),                                        GO],
  ['the address of a fenced owner', copy(IDLE, { ...PRODUCTION, fencedAddress: 'copy:3306' }),                     REFUSED],
  ['another address of its server', copy(IDLE, { ...PRODUCTION, fencedServer: 'second' }),                         REFUSED],
  ['a copy beside an older release', copy({}, OLDER),                                                              REFUSED],
  ['a standby beside an older release', copy(LOCKED, OLDER),                                                       'go go go go go go go go refuse'],
  ['an upgrade after a long stop', copy({}, { ...OLDER, isRecent: false }),                                        GO],
  ['the offset store is down', copy({ lastOwner: DOWN }),                                                          'go go go go fail fail fail fail fail'],
  ['the server does not say which it is', copy({ runningServer: DOWN }),                                           'go go go go fail fail fail fail fail'],
  ['the offset is damaged', copy({ lastOwner: CORRUPT }),                                                          GO],
  ['a source without an address', copy({ address: undefined }),                                                    GO],
])('%s', (_story, facts, expected) => {
  expect(answersTo(INTENTS, facts)).toEqual(expected.split(' '));
});

test('a takeover behind the same address does not wait', async () => {
  const read: string[] = [];
  const readers = Object.entries({ ...OWN, ...copy({ address: 'db:3306' }) }).map(
    ([name, fact]) => [name, () => (read.push(name), fact)] as const,
  );
  await judge('claim', Object.fromEntries(readers));
  expect(read).toContain('lastOwner');
  expect(read).not.toContain('runningServer');
});

test('the refusal names both addresses, keyPrefix and one command', () => {
  const [objection] = decide('start', { ...OWN, ...copy() });
  expect(objection?.problem).toMatch(/db:3306.*copy:3306/);
  expect(objection?.remedy).toContain('keyPrefix');
  expect(objection?.commands?.map(({ args }) => args.join(' '))).toEqual(['verify --repair --failover']);
});

test("a copy with its own SQL store is told to leave production's Redis, and only then to reset", () => {
  const facts = { ...OWN, ...copy() };
  const config = { ...facts.config, hasOwnStore: true, offsetsVariable: 'OFFSETS_URL' };
  const [objection] = decide('start', { ...facts, config });
  expect(objection?.remedy.split('\n').at(-1)).toMatch(
    /^- If this is a copy.*: stop all of its processes, and set OFFSETS_URL to .* Then run `strandline setup --reset --pipeline orders`.* This gives up /,
  );
  expect(objection?.commands?.map(({ givesUp }) => givesUp)).toEqual([0, 'unknown']);
});

const snapshot = (change: Partial<Facts> = {}): Partial<Facts> =>
  copy({ formerOwner: PRODUCTION, isFormerBeingSaved: true, ...change });

// prettier-ignore
test.each<Story>([
  ['a snapshot beside production', snapshot(),                                           'refuse'],
  ['that snapshot while production is deployed', snapshot({ isFormerBeingSaved: false, wasRefused: true }), 'refuse'],
  ['that snapshot after its reset', snapshot({ formerOwner: null, wasRefused: true }),   'go'],
  ['a new container on the same volume', snapshot({ isFormerBeingSaved: false }),        'go'],
  ['a failover behind the same address', snapshot({ address: 'db:3306' }),               'go'],
  ['a move that has been confirmed', snapshot({ formerOwner: null }),                    'go'],
])('with an offset of its own: %s', (_story, facts, expected) => {
  expect(answersTo(['carry over'], facts)).toEqual([expected]);
});
