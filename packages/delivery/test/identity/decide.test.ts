import { expect, test } from 'vitest';
import { StrandlineError, type Offset } from '@strandline/core';
import { decide } from '../../src/identity/decide.js';
import type { Facts, Intent } from '../../src/identity/facts.js';
import { judge } from '../../src/identity/judge.js';
import { answersTo, CONFIG, OWN, type Story } from './stories.js';

const DOWN = new StrandlineError('MYSQL_UNAVAILABLE', 'The server is down.', 'Wait.', { transient: true });

const offset = (identity: Record<string, string>): Offset => ({
  identity,
  watermark: '1',
  completed: [],
  epoch: 1,
  revision: 1,
  savedAt: '',
});

/** Both stores, as an owner whose URL names this database has left them. */
const ownedBy = (
  urlDatabase: string,
  ofOffset: object = { urlDatabase, checkpoint: '1.1' },
): Facts['stored'] => ({
  saved: offset({ ...ofOffset }),
  owner: {
    pipeline: 'orders',
    epoch: 1,
    checkpoint: { id: '1.1', follows: null, watermark: '1', identity: { urlDatabase } },
  },
});

const mismatch = (mayHaveMoved: boolean): Partial<Facts> => ({
  comparison: {
    kind: 'mismatch',
    mismatch: { differences: ['database a, not b'], mayHaveMoved },
    saved: offset({}),
  },
});

const STAGING = { urlDatabase: { name: 'staging', foreignTable: null } };
const READS_SHOP = { urlDatabase: { name: 'staging', foreignTable: 'shop.outbox' }, stored: ownedBy('shop') };
const SHARED_STORE = {
  ...STAGING,
  seemsShared: true,
  checkpointElsewhere: 'shop',
  stored: { ...ownedBy('shop'), saved: null },
};
const SOURCE_DOWN = { comparison: { kind: 'source down', cause: DOWN } } as const;
const former = (...neighbours: Facts['formerDatabases'][number]['neighbours']): Partial<Facts> => ({
  formerDatabases: [{ offsetName: 'orders/shop.1', storeAlong: { remedy: 'bring it along.' }, neighbours }],
});

const COMMANDS: Intent[] = ['read', 'stop', 'start', 'change', 'repair', 'replace', 'force'];

// prettier-ignore
test.each<Story>([
  // story, facts, and the answers to                                                                                      read   stop    start   change  repair  replace force
  ['its own pipeline', {},                                                                                                'go     go      go      go      go      go      go'],
  ['a renamed database', mismatch(true),                                                                                  'go     refuse  go      refuse  go      warn    warn'],
  ['the same while the old one runs', { ...mismatch(true), isBeingSaved: true },                                          'go     refuse  go      refuse  go      refuse  refuse'],
  ["another environment's offset", mismatch(false),                                                                       'go     refuse  go      refuse  go      refuse  warn'],
  ['the source is down', SOURCE_DOWN,                                                                                     'go     warn    go      warn    go      warn    warn'],
  ['it is down only for this config', { ...SOURCE_DOWN, isSourceReached: true },                                          'go     warn    go      refuse  go      refuse  go'],
  ['the offset store is down', { comparison: { kind: 'offset store down', cause: DOWN } },                                'go     warn    go      warn    go      warn    warn'],
  ['the source refuses the login', { comparison: DOWN },                                                                  'go     fail    go      fail    go      fail    go'],
  ["staging reads production's table", { ...READS_SHOP, inUrlDatabase: { hasOwnTable: true } },                           'refuse refuse  refuse  refuse  refuse  go      go'],
  ['the same without a table of its own', READS_SHOP,                                                                     'warn   warn    warn    warn    warn    go      go'],
  ['the same while the server is down', { ...READS_SHOP, inUrlDatabase: DOWN },                                           'warn   warn    fail    fail    fail    go      go'],
  ['production after staging has owned it', { ...STAGING, stored: ownedBy('shop') },                                      'go     warn    warn    warn    warn    go      go'],
  ["production's SQL store, whose outbox is in use", { ...SHARED_STORE, seesFormerOutbox: true },                         'warn   refuse  refuse  refuse  refuse  go      go'],
  ['the same after the outbox has moved here', SHARED_STORE,                                                              'warn   refuse  refuse  refuse  warn    go      go'],
  ['the same after a reset', { ...SHARED_STORE, replaced: 'elsewhere' },                                                  'go     go      go      go      go      go      go'],
  ['the same after offsets set --force', { ...SHARED_STORE, stored: ownedBy('shop', { urlDatabase: 'staging' }) },        'go     go      go      go      go      go      go'],
])('%s', (_story, facts, expected) => {
  expect(answersTo(COMMANDS, facts)).toEqual(expected.split(/ +/));
});

// prettier-ignore
test.each<Story>([
  // story, facts, and the answers to                                                                          first claim, first start
  ['nothing has run', {},                                                                                     'go     go'],
  ['defaults has replaced deadLetters', { hasOtherStore: true, config: { ...CONFIG, isStoreImplied: true } }, 'refuse go'],
  ['the config names another SQL store', { hasOtherStore: true },                                             'go     go'],
  ['only the history was restored', { hasHistory: true, isConfirmedNew: true },                               'go     refuse'],
  ['a database of this name has run it', former(),                                                            'go     refuse'],
  ['the same, confirmed as new', { ...former(), isConfirmedNew: true },                                       'go     warn'],
  ['the same, with a pipeline added in the move', former({ runsInBoth: false, beganEmpty: false }),           'go     refuse'],
  ['the same, with a pipeline that runs in both', former({ runsInBoth: true, beganEmpty: false }),            'go     go'],
  ['the same, with one that began empty', former({ runsInBoth: false, beganEmpty: true }),                    'go     go'],
])('a first start: %s', (_story, facts, expected) => {
  expect(answersTo(['first claim', 'first start'], facts)).toEqual(expected.split(/ +/));
});

// prettier-ignore
test.each<Story>([
  ['a reader with an offset', {},                                                                                            'go'],
  ['a reader without one', { reader: { relation: 'reads', hasOffset: false } },                                              'refuse'],
  ['a pipeline of an unknown source', { reader: { relation: 'unknown', hasOffset: false } },                                 'refuse'],
  ['a reader of another outbox', { reader: { relation: 'other', hasOffset: false } },                                        'go'],
  ['the same, if it is named', { reader: { relation: 'other', hasOffset: true }, pruning: { outbox: '', isNamed: true } },   'refuse'],
  ['a named pipeline that no store knows', { reader: null },                                                                 'refuse'],
])('pruning beside %s', (_story, facts, expected) => {
  expect(answersTo(['prune'], facts)).toEqual([expected]);
});

test('judge reads each fact once, and none that the decision does not need', async () => {
  const facts = { ...OWN, ...mismatch(false) };
  const read: string[] = [];
  const readers = Object.entries(facts).map(([name, fact]) => [name, () => (read.push(name), fact)] as const);
  expect(await judge('replace', Object.fromEntries(readers))).toEqual(decide('replace', facts));
  expect(read).not.toContain('isBeingSaved');
  expect(read).toEqual([...new Set(read)]);
});
