import { databaseKinds, ormPackages } from '@strandline/test-kit';
import { beforeAll, expect, test } from 'vitest';
import { deadLetterError } from '../../../packages/delivery/src/dead-letters/failure.js';
import { errorFields } from '../../../packages/delivery/src/support/error-fields.js';
import { decodeThrown, encodeThrown } from '../../../packages/delivery/src/threads/wire/thrown.js';
import { exceptionOf } from '../../../packages/telemetry/src/tracing/attributes.js';
import { context, failureOf, outboxEvent } from '../shared/inbox-database.js';
import { createDatabase, dropDatabase, openApp, ormsOn } from './outbox-libraries/orm-apps.js';

/** It has what could be taken for the end of a value, or for a stack frame. */
const TEXT = 'private\' - "private") for key\n    at private (private:1)';
const NUMBER = 987_654;
const VALUES = /private|987_?654/i;

/** What is changed in the table, the two values of the insert, and the cause that must be reported. */
const FAILURES: [change: string | null, text: string, number: unknown, cause: RegExp][] = [
  [null, TEXT, 'private', /integer|Int\b|number/],
  [null, TEXT, NUMBER * 1e6, /out of range|Unable to fit/i],
  [null, TEXT.repeat(400), NUMBER, /too long/],
  ['ADD UNIQUE (order_id, cents)', TEXT, NUMBER, /duplicate|unique/i],
  ['ADD CHECK (cents <> 1)', TEXT, 1, /constraint/i],
  ['ADD FOREIGN KEY (order_id) REFERENCES orders (id)', `${TEXT}2`, NUMBER, /foreign key/i],
  ['ADD COLUMN due int NOT NULL', TEXT, NUMBER, /null|default value/i],
  ['RENAME TO paid', TEXT, NUMBER, /exist/],
];

beforeAll(() => ormPackages.install(), 900_000);

test.each(databaseKinds.flatMap((kind) => ormsOn(kind).map((orm) => [kind, orm] as const)))(
  '%s: an error of %s is logged, stored and traced with its cause, and without the values',
  async (kind, orm) => {
    const db = await createDatabase(kind);
    await using _ = { [Symbol.asyncDispose]: () => dropDatabase(db) };
    await db.run('CREATE TABLE orders (id varchar(191) PRIMARY KEY)');
    await db.run('INSERT INTO orders VALUES (?)', [TEXT]);
    await using app = await openApp(orm, db.url);
    for (const [change, text, number, cause] of FAILURES) {
      if (change !== null) await db.run(`ALTER TABLE payments ${change}`);
      const handle = app.inbox(async (tx) => {
        await app.pay(tx, text, number as number);
        await app.pay(tx, text, number as number);
      });
      const thrown = await failureOf(handle(outboxEvent('1'), context()));
      for (const error of [thrown, decodeThrown(encodeThrown(thrown))]) {
        const [logged, stored] = [JSON.stringify(errorFields(error)), JSON.stringify(deadLetterError(error))];
        expect.soft(logged + stored + JSON.stringify(exceptionOf(error))).not.toMatch(VALUES);
        for (const report of [logged, stored]) expect.soft(report).toMatch(cause);
      }
    }
  },
);
