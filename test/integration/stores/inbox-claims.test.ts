import { CALL_RECORD, type HandlerContext, type HandlerParts, type RemovalScope } from '@strandline/core';
import { databaseKinds, waitUntil } from '@strandline/test-kit';
import type { InboxOptions } from 'strandline';
import { describe, expect, test } from 'vitest';
import { context, failureOf, increment, InboxDatabase, outboxEvent } from '../shared/inbox-database.js';

type Environment = NonNullable<RemovalScope['environment']>;

const LIVE: Environment = { id: 'shop.3f9a1c0e.5d41402a9f3b', keyPart: '5d41402a9f3b' };
const STAGING: Environment = { id: 'staging.77aa1c0e.0a1b2c3d4e5f', keyPart: '0a1b2c3d4e5f' };
/** Environments that 0.7.0 has begun. */
const OLD: Environment = { id: 'shop.3f9a1c0e', keyPart: null };
const OLD_US: Environment = { id: 'shop_us.1b2c3d4e', keyPart: null };
const SEVERAL = { severalEnvironments: true };
const REFUSED = { code: 'INBOX_ENVIRONMENT' };

/** Without an environment, the inbox records as 0.7.0 did. */
function contextIn(
  environment: Environment | undefined,
  given: Partial<HandlerContext> = {},
): HandlerContext {
  return Object.assign(context(given), { [CALL_RECORD]: { environment, outboxServer: '' } });
}

/** A new process applies the event with this id. Every environment has the same events. */
async function apply(
  db: InboxDatabase,
  environment: Environment | undefined,
  id: string,
  { pipeline = 'shop', ...options }: InboxOptions & { pipeline?: string } = {},
): Promise<void> {
  const handle = db.handler(increment(db.isPostgres), options, { max: 1 });
  await handle(outboxEvent(id), contextIn(environment, { pipeline }));
}

/** A reset of an environment whose source is in another database. Returns the outcomes. */
async function reset(
  db: InboxDatabase,
  environment: Environment | null,
  { pipeline = 'shop', ...options }: InboxOptions & { pipeline?: string } = {},
): Promise<string[]> {
  const parts = db.handler(increment(db.isPostgres), options, { max: 1 }) as HandlerParts;
  const scope = { environment, place: 'elsewhere', isReset: true, clearsShared: true };
  const outcomes: string[] = [];
  for (const one of (await parts.resources?.([pipeline], scope)) ?? [])
    outcomes.push(one.shared === undefined ? await one.remove() : 'kept');
  return outcomes;
}

async function follow(db: InboxDatabase, refused: Promise<void>, answer: string): Promise<void> {
  const { remedy } = (await failureOf(refused)) as { remedy: string };
  const line = remedy.split('\n').find((one) => one.includes(answer)) ?? '';
  for (const statement of line.slice(line.indexOf('DELETE')).split(';').slice(0, -1)) await db.run(statement);
}

describe.each(databaseKinds)("%s: an inbox's claims", (kind) => {
  test.each([{}, { name: 'audit' }])(
    'refuse a new environment beside the records of 0.7.0, with %j',
    async (options) => {
      await using db = await InboxDatabase.create(kind);
      await apply(db, undefined, '1', options);
      await expect(apply(db, STAGING, '2', options)).rejects.toMatchObject(REFUSED);
      expect([await reset(db, STAGING, options), await reset(db, OLD_US, options)]).toEqual([
        ['kept'],
        ['kept'],
      ]);

      // Production upgrades, and takes turns with its older processes.
      for (const id of ['1', '2']) await apply(db, OLD, id, options);
      await apply(db, undefined, '2', options);
      expect(await db.counter('k')).toBe(2);
      for (const other of [STAGING, OLD_US])
        await expect(apply(db, other, '3', options)).rejects.toMatchObject(REFUSED);
    },
  );

  test('outlast the records, and cover every inbox of the pipeline but no other pipeline', async () => {
    await using db = await InboxDatabase.create(kind);
    await apply(db, LIVE, '1');
    await db.run("DELETE FROM strandline_inbox WHERE inbox = 'shop'");
    await expect(apply(db, STAGING, '2')).rejects.toThrow(/pipeline shop \(shop\.3f9a1c0e/);
    await expect(apply(db, STAGING, '2', { name: 'audit' })).rejects.toMatchObject(REFUSED);
    await apply(db, STAGING, '2', { pipeline: 'mail' });
    expect(await db.counter('k')).toBe(2);
  });

  test('admit one of two environments that start at once, with all of its processes', async () => {
    await using db = await InboxDatabase.create(kind);
    const handles = [LIVE, STAGING, LIVE, STAGING].map((environment) => ({
      environment,
      handle: db.handler(increment(db.isPostgres), {}, { max: 1 }),
    }));
    for (let round = 0; round < 10; round += 1) {
      const pipeline = `shop${String(round)}`;
      const outcomes = await Promise.all(
        handles.map(({ environment, handle }, id) =>
          handle(outboxEvent(String(id)), contextIn(environment, { pipeline })).then(
            () => 'applied',
            (error: unknown) => (error as { code: string }).code,
          ),
        ),
      );
      expect(outcomes.slice(2)).toEqual(outcomes.slice(0, 2));
      expect(outcomes.slice(2).toSorted()).toEqual(['INBOX_ENVIRONMENT', 'applied']);
    }
    expect(await db.counter('k')).toBe(20);
  });

  test.each([LIVE, OLD])(
    'keep several environments apart, and the records of $id where they are',
    async (first) => {
      await using db = await InboxDatabase.create(kind);
      // The longest name, with a character that LIKE would misread.
      const named = { pipeline: 'a_'.repeat(25) };
      const several = { ...named, ...SEVERAL };
      await apply(db, first.keyPart === null ? undefined : first, '1', named);
      for (const id of ['1', '2', '2']) await apply(db, STAGING, id, several);
      expect(await db.counter('k')).toBe(3);
      // The first needs no option, and repeats nothing with it.
      await apply(db, first, '2', named);
      for (const id of ['1', '2', '3']) await apply(db, first, id, several);
      expect(await db.counter('k')).toBe(5);
      await expect(apply(db, STAGING, '3', named)).rejects.toMatchObject(REFUSED);

      expect(await reset(db, STAGING, several)).toEqual(['removed']);
      await apply(db, first, '3', several);
      expect(await db.counter('k')).toBe(5);
      expect(await reset(db, first, several)).toEqual(['removed']);
      expect(await db.records('strandline_inbox')).toBe(0);
    },
  );

  test('leave two regions of 0.7.0 the records that they share', async () => {
    await using db = await InboxDatabase.create(kind);
    for (const id of ['eu1', 'us1']) await apply(db, undefined, id);
    await apply(db, OLD, 'eu1', SEVERAL);
    await apply(db, OLD_US, 'us1', SEVERAL);
    expect(await reset(db, OLD, SEVERAL)).toEqual(['kept', 'removed']);
    await apply(db, OLD_US, 'us1', SEVERAL);
    expect(await db.counter('k')).toBe(2);
  });

  test('let pipelines share a name, whose records the last reset deletes', async () => {
    await using db = await InboxDatabase.create(kind);
    const [shop, mail] = [{ name: 'totals' }, { name: 'totals', pipeline: 'mail' }];
    const ofMail = { id: 'shop.3f9a1c0e.999999999999', keyPart: '999999999999' };
    await apply(db, LIVE, '1', shop);
    await apply(db, ofMail, '1', mail);
    expect(await reset(db, ofMail, mail)).toEqual(['kept', 'removed']);
    await apply(db, LIVE, '1', shop);
    expect(await db.counter('k')).toBe(1);
    expect([await reset(db, LIVE, shop), await db.records('strandline_inbox')]).toEqual([['removed'], 0]);
  });

  test("have a remedy that spares another pipeline's records under a shared name", async () => {
    await using db = await InboxDatabase.create(kind);
    const [shop, mail] = [{ name: 'totals' }, { name: 'totals', pipeline: 'mail' }];
    await apply(db, LIVE, '1', shop);
    await apply(db, { id: 'shop.3f9a1c0e.999999999999', keyPart: '999999999999' }, '2', mail);
    await follow(db, apply(db, STAGING, '3', mail), 'no longer writes');
    await apply(db, STAGING, '3', mail);
    await apply(db, LIVE, '1', shop);
    expect(await db.counter('k')).toBe(3);
  });

  test.each([{}, { name: 'audit' }])('have remedies that work, with %j', async (options) => {
    await using db = await InboxDatabase.create(kind);
    await apply(db, LIVE, '1', options);
    await follow(db, apply(db, STAGING, '1', options), "this environment's own");
    await apply(db, STAGING, '1', options);
    expect(await db.counter('k')).toBe(1);
    await follow(db, apply(db, LIVE, '1', options), 'no longer writes');
    await apply(db, LIVE, '1', options);
    expect(await db.counter('k')).toBe(2);
  });

  test('are stored again by a process whose table was emptied', async () => {
    await using db = await InboxDatabase.create(kind);
    const handle = db.handler(increment(db.isPostgres));
    await handle(outboxEvent('1'), contextIn(LIVE, { sessionId: 'a' }));
    await db.run('DELETE FROM strandline_inbox');
    await handle(outboxEvent('2'), contextIn(LIVE, { sessionId: 'a' }));
    expect(await db.records("strandline_inbox WHERE inbox <> 'shop'")).toBe(0);
    await handle(outboxEvent('3'), contextIn(LIVE, { sessionId: 'b' }));
    await waitUntil(
      'the claim is back',
      async () => (await db.records("strandline_inbox WHERE inbox <> 'shop'")) > 0,
    );
    await apply(db, LIVE, '2');
    expect(await db.counter('k')).toBe(3);
  });
});
