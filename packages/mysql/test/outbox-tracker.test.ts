import { describe, expect, it } from 'vitest';
import { OutboxWriters } from '../src/catalog/outbox-writers.js';
import { changesLayout } from '../src/protocol/layout-scan.js';
import { OutboxTracker, type LoggedStatement } from '../src/protocol/outbox-tracker.js';

const OUTBOX = { schema: 'shop', name: 'outbox', label: 'shop.outbox', ignoresCase: false };

interface Options extends Partial<LoggedStatement> {
  readonly flavour?: 'mysql' | 'mariadb';
  readonly complete?: boolean;
  readonly autoIncrement?: boolean;
  readonly hasStandardCounter?: boolean;
}

/** The verdict on the last of the statements, which are separated by `;;`. */
function track(
  statements: string,
  {
    flavour = 'mysql',
    complete = true,
    autoIncrement = true,
    hasStandardCounter = false,
    ...logged
  }: Options = {},
): { tracker: OutboxTracker; verdict: string } {
  let verdict = 'passes';
  const writers = new OutboxWriters(OUTBOX, [], complete);
  const tracker = new OutboxTracker(
    { ...OUTBOX, writers, autoIncrement, hasStandardCounter },
    flavour,
    () => undefined,
  );
  for (const query of statements.split(';;')) {
    verdict = 'passes';
    if (
      tracker.apply(
        { query, schema: 'shop', statusVars: '', generatedId: false, place: '', ...logged },
        () => (verdict = 'doubts'),
      )
    )
      verdict = 'stops';
  }
  return { tracker, verdict };
}

const TRIGGER =
  'CREATE DEFINER=`a`@`%` TRIGGER t AFTER UPDATE ON orders FOR EACH ROW INSERT outbox SET k = 1;;';
const FUNCTION = 'create function put() returns int begin insert outbox set k = 1; return 1; end;;';
const VIEW = 'CREATE ALGORITHM=UNDEFINED SQL SECURITY DEFINER VIEW `v` AS select * from outbox;;';

describe('a statement in the log', () => {
  it.each([
    'insert low_priority ignore `shop` . "outbox"(k) values (1)',
    '# a\n-- b\n/* c */ REPLACE /*+ hint */ outbox set k = 1',
    '/*M!100100 insert */ /*!50000into*/ outbox values (1)',
    "set statement a = 'for', b = 2 for set statement c = 1 for insert into outbox values (1)",
    'analyze format = json insert into outbox select 1',
    "load data infile 'it\\'s a table x' replace into table outbox",
    'create or replace table outbox (id int) (select 1 as id)',
    'SELECT `shop`.`dropped_since`()',
    'rename table outbox to moved;; insert into moved values (1)',
    `${TRIGGER} with x as (select 1) update a join orders on a.n = orders.n set orders.n = 2`,
    `${TRIGGER} update (a join orders on a.n = orders.n) set orders.n = 2`,
    `${TRIGGER} rename table orders to sales;; delete from sales`,
    `${TRIGGER} create view w as select * from orders;; update w set n = 1`,
    `${FUNCTION} create table t select put()`,
    `${FUNCTION} create view w as select put();; insert into t select * from w`,
    `${VIEW} insert into v values (1)`,
  ])('stops the stream: %s', (statements) => {
    expect(track(statements).verdict).toBe('stops');
  });

  it.each([
    "insert into notes values ('insert into outbox')",
    'insert into archive.outbox select * from shop.outbox',
    'insert into Outbox values (1)',
    'delete from outbox',
    'analyze table outbox update histogram on k',
    'create temporary table outbox select 1',
    'create event e on schedule every 1 day do insert into outbox values (1)',
    'grant insert on outbox to app',
    `${TRIGGER} replace into sums select count(*) from orders`,
    `${VIEW} delete from v`,
  ])('is harmless: %s', (statements) => {
    expect(track(statements).verdict).toBe('passes');
  });

  it.each<[string, Options, string]>([
    ['mysql.heartbeat', { autoIncrement: false }, 'passes'],
    ['orders', {}, 'doubts'],
    ['orders', { generatedId: true }, 'stops'],
    ['orders', { autoIncrement: false }, 'stops'],
    ['crm.orders', { generatedId: true, statusVars: '\x01crm\0' }, 'passes'],
    ['orders', { hasStandardCounter: true, flavour: 'mariadb' }, 'doubts'],
    ['orders', { hasStandardCounter: true, flavour: 'mariadb', generatedId: true }, 'stops'],
    ['crm.orders', { hasStandardCounter: true, flavour: 'mariadb' }, 'doubts'],
    ['crm.orders', { hasStandardCounter: true, flavour: 'mariadb', generatedId: true }, 'doubts'],
    ['crm.orders', { statusVars: '\x02crm\0shop\0' }, 'stops'],
    ['crm.orders', { autoIncrement: false, statusVars: '\x02crm\0shop\0' }, 'stops'],
    ['crm.orders', {}, 'stops'],
    ['crm.orders', { flavour: 'mariadb' }, 'doubts'],
    ['crm.orders', { flavour: 'mariadb', generatedId: true }, 'stops'],
    ['crm.orders', { generatedId: true, statusVars: '\x02shop\0crm\0' }, 'stops'],
  ])('with hidden triggers, an insert into %s with %j %s', (table, options, verdict) => {
    expect(track(`insert into ${table} values (1)`, { complete: false, ...options }).verdict).toBe(verdict);
  });

  it.each([
    ['replace into tools.sums (t, n) select 1, count(*) from orders', false, 'doubts'],
    ['replace into sums select count(*) from outbox', false, 'doubts'],
    ['insert into tools.archive select * from outbox', true, 'doubts'],
    ['insert into hidden_view select uuid(), k from outbox', false, 'stops'],
    ['insert into tools.orders select * from carts', true, 'stops'],
    ['insert into tools.orders set count = 1', true, 'stops'],
    ['SELECT `tools`.`put`()', true, 'stops'],
  ])('with hidden triggers, %s (auto-increment: %s) %s', (query, autoIncrement, verdict) => {
    const statusVars = '\x02tools\0shop\0';
    expect(track(query, { complete: false, autoIncrement, statusVars }).verdict).toBe(verdict);
  });
});

it.each([
  ['rename table outbox to old, ghost to outbox', 'doubts'],
  ['alter table ghost rename to outbox', 'doubts'],
  ['rename table outbox to b;; rename table b to c, c to outbox', 'passes'],
  ['create table b like outbox;; alter table b add n int;; rename table outbox to c, b to outbox', 'passes'],
  ['create table if not exists b like outbox;; rename table b to outbox', 'doubts'],
  ['create table b select * from c;; rename table b to outbox', 'doubts'],
  ['create table b like outbox;; update c set n = 1;; rename table b to outbox', 'doubts'],
  ['create table b like outbox;; alter table b import tablespace;; rename table b to outbox', 'doubts'],
  [
    'create table b like outbox;; alter table c exchange partition p with table b;; rename table b to outbox',
    'doubts',
  ],
  ['create table b like outbox;; rename table b to d, c to b, b to outbox', 'doubts'],
  ['create table b like outbox;; drop table b;; rename table c to b, b to outbox', 'doubts'],
  ['create table unlogged.b like outbox;; rename table unlogged.b to outbox', 'doubts'],
])('%s %s', (statements, verdict) => {
  expect(track(statements).verdict).toBe(verdict);
});

it.each([
  ['rename /* gh-ost */ table outbox to b, ghost to outbox', false],
  ['rename table outbox to b;; create table outbox like b', false],
  ['rename table outbox wait 1 to old.a;; alter table old.a add n int, rename as shop.b', true],
  [
    'rename table outbox to b;; create view outbox as select * from b;; create table if not exists outbox (n int)',
    true,
  ],
  ['alter table outbox rename column a to b, rename index a to b', false],
])('after %s the table b is the outbox: %s', (statements, followed) => {
  expect(track(statements).tracker.isOutbox({ schema: 'shop', name: 'b' })).toBe(followed);
});

it.each([
  ['create table outbox_archive like outbox', false],
  ['create table if not exists outbox (n int)', false],
  ['alter table t add foreign key (n) references outbox (id)', false],
  ['alter table outbox add index (a, b), algorithm = inplace', false],
  ['alter table outbox drop partition p1, p2', false],
  ['/*!40000 ALTER TABLE outbox DISABLE KEYS */', false],
  ['drop database shop_test', false],
  ['alter table outbox add index (a), add `key` int first', true],
  ['-- migration\nset statement a = 1 for alter online table if exists outbox drop a', true],
  ['drop table if exists a, shop.outbox', true],
  ['rename table ghost to outbox', true],
  ['drop schema if exists `shop`', true],
])('%s may change the layout: %s', (statement, changes) => {
  expect(changesLayout(OUTBOX, statement, 'shop')).toBe(changes);
});
