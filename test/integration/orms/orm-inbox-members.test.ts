import { randomUUID } from 'node:crypto';
import type { HandlerParts } from '@strandline/core';
import { ormPackages, TestLog } from '@strandline/test-kit';
import mysql from 'mysql2/promise';
import { inbox, type InboxAdapter } from 'strandline';
import { runPipeline } from 'strandline/testing';
import { beforeAll, beforeEach, expect, test, vi } from 'vitest';
import { libraryOf, ORMS } from '../../../packages/handlers/src/inbox/orms/libraries/recognize.js';
import { mysql2Adapter, unitOfWork } from '../shared/inbox-adapters.js';
import type { Handle, InboxDatabase } from '../shared/inbox-database.js';
import { createDatabase, dropDatabase, openApp, type OrmApp, type Tx } from './outbox-libraries/orm-apps.js';
import type { Orm } from './outbox-libraries/orm-sources.js';

/** The package, its application, the member, and whether a protection needs it. All of those are on MySQL. Beneath Drizzle and Kysely, the inbox finds mysql2's connection instead. */
const CASES: [string, Orm, string, boolean][] = [
  ['@prisma/client', 'prisma', '_engine', true],
  ['@prisma/client', 'prisma', 'prisma.client.transaction.scope_context', true],
  ['@prisma/client', 'prisma', 'prisma.client.transaction.id', false],
  ['@prisma/client', 'prisma', '_clientVersion', false],
  ['drizzle-orm', 'drizzle', 'session', false],
  ['kysely', 'kysely', 'getExecutor', false],
  ['sequelize', 'sequelize', 'connection', false],
  ['sequelize', 'sequelize', 'savepoints', false],
  ['typeorm', 'typeorm', 'queryRunner', true],
  ['@mikro-orm/core', 'mikro', 'getTransactionContext', true],
  ['@mikro-orm/core', 'mikro', 'getUnitOfWork', false],
];
/** Version 4 of Postgres.js lacks `canceller`, and promises/inbox-commit has an adapter whose connection cannot be found. */
const OTHERS = ['_engineConfig', 'stream', 'canceller', 'lib/connection.js'];
const OF_FENCE = ['_originalClient', '_createItxClient', '_createPrismaPromise', '_request'];

const originals = new WeakMap<object, object>();

/** The library itself still has the member, as if a release had renamed it. */
function without<T extends object>(original: T, member: string): T {
  const view = new Proxy(original, {
    get(target, name) {
      if ((typeof name === 'symbol' ? name.description : name) === member) return undefined;
      const value: unknown = Reflect.get(target, name);
      return typeof value === 'function' ? (value.bind(target) as unknown) : value;
    },
  });
  originals.set(view, original);
  return view;
}

function adapterWithout(orm: Orm, { client, run }: OrmApp, member: string): InboxAdapter<Tx> {
  const own = client as unknown as Tx;
  return {
    runSql: (view, sql) => run(originals.get(view) as Tx, sql),
    async transaction(given) {
      const work = (tx: Tx) => given(without(tx, member));
      if (orm === 'prisma') await own['$transaction']?.(work, { timeout: 600_000, maxWait: 600_000 });
      else if (orm === 'kysely') await (own['transaction']?.() as Tx | undefined)?.['execute']?.(work);
      else await client.transaction(work);
    },
  };
}

/** Those of a start without events, and those of doctor. */
async function warningsOf(make: () => Handle): Promise<string[]> {
  const log = new TestLog();
  await runPipeline({ handle: make(), log }, []);
  const findings = await (make() as HandlerParts).diagnose?.({} as never);
  const logged = log.lines.filter((line) => JSON.stringify(line).includes('INBOX_CONFIG'));
  const found = findings?.filter(({ check, result }) => check === 'inbox-driver' && result === 'warn');
  return [...logged, ...(found ?? [])].map((each) => JSON.stringify(each));
}

async function expectVersions(warnings: readonly string[], name: string): Promise<void> {
  const [oldest, newest] = ORMS.find((orm) => orm.package === name)?.tested ?? [];
  const text = `${name} is ${await ormPackages.versionOf(name)}, and the inbox is tested with ${String(oldest)} to ${String(newest)}`;
  expect(warnings).toEqual([expect.stringContaining(text), expect.stringContaining(text)]);
}

let db: InboxDatabase;

beforeAll(async () => {
  await ormPackages.install();
  db = await createDatabase('mysql');
  return () => dropDatabase(db);
}, 900_000);

beforeEach(async () => {
  const cwd = vi.spyOn(process, 'cwd').mockReturnValue(await ormPackages.directory());
  return () => {
    cwd.mockRestore();
  };
});

test('each private member has a case', () => {
  const members = ORMS.flatMap(({ privateMembers }) => Object.keys(privateMembers));
  expect([...CASES.map(([, , member]) => member), ...OTHERS, ...OF_FENCE]).toEqual(
    expect.arrayContaining(members),
  );
});

/** The adapter's write at the commit fails once. Returns the codes of the failures, and the rows. */
async function outcomeOf<T>(adapter: InboxAdapter<T>): Promise<unknown[]> {
  const key = randomUUID();
  const pay = (cents: number) => `INSERT INTO payments (order_id, cents) VALUES ('${key}', ${String(cents)})`;
  const handle = inbox(unitOfWork(adapter), async (tx, _, { attempt }) => {
    await tx.run(pay(1));
    tx.pending.push(() => (attempt === 1 ? Promise.reject(new Error('no')) : tx.run(pay(2))));
  });
  const { failed } = await runPipeline({ handle }, [{ id: key, key }]);
  const rows = await db.run('SELECT cents FROM payments WHERE order_id = ? ORDER BY id', [key]);
  return [...failed.map(({ error }) => (error as { code: string }).code), ...rows.map(({ cents }) => cents)];
}

test.each(CASES)(
  '%s (%s) without %s is exact, or says that it is not',
  async (name, orm, member, isNeeded) => {
    await using app = await openApp(orm, db.url);
    const adapter = adapterWithout(orm, app, member);
    const warnings = await warningsOf(() => inbox(adapter, () => undefined));
    if (isNeeded) await expectVersions(warnings, name);
    else expect(warnings).toEqual([]);
    expect(await outcomeOf(adapter)).toEqual(isNeeded ? ['INBOX_ENDED', 1] : [1, 2]);
  },
);

test('Prisma without _engineConfig is guarded as if it used Accelerate', async () => {
  await using app = await openApp('prisma', db.url);
  const found: string[] = [];
  for (const client of [app.client, without(app.client, '_engineConfig')]) {
    const handle = inbox(client, async (tx) => {
      found.push(JSON.stringify(await app.run(tx, 'SELECT CAST(@@completion_type AS CHAR(9)) AS found')));
    });
    await runPipeline({ handle }, [{ key: 'k' }]);
  }
  expect(found).toEqual([expect.stringContaining('NO_CHAIN'), expect.stringContaining('RELEASE')]);
});

test.each(OF_FENCE)('Prisma without %s has no fence, and so no chain', async (member) => {
  await using app = await openApp('prisma', db.url);
  const gate = { check: () => undefined, track: (operation: Promise<unknown>) => operation };
  const hide = <T extends object>(owner: T): T =>
    new Proxy(owner, { get: (target, name) => (name === member ? undefined : Reflect.get(target, name)) });
  const [whole, lacking] = [libraryOf(app.client), libraryOf(hide(app.client))];
  const views: unknown[] = [];
  await whole?.transaction((tx) =>
    Promise.resolve(void views.push(whole.fence?.(tx, gate), lacking?.fence?.(hide(tx as object), gate))),
  );
  expect(views.map((view) => view === null)).toEqual([false, true]);
});

test('Drizzle without $client warns that its pool is unchecked', async () => {
  await using app = await openApp('drizzle', db.url);
  const warnings = await warningsOf(() => inbox(without(app.client, '$client'), () => undefined));
  await expectVersions(warnings, 'drizzle-orm');
});

test('mysql2 without its stream is exact', async () => {
  const pool = mysql.createPool(db.url);
  await using _ = { [Symbol.asyncDispose]: () => pool.end() };
  const plain = mysql2Adapter(pool);
  const adapter: typeof plain = {
    ...plain,
    transaction: (work) => plain.transaction((tx) => work(without(tx, 'connection'))),
  };
  expect([await warningsOf(() => inbox(adapter, () => undefined)), await outcomeOf(adapter)]).toEqual([
    [],
    [1, 2],
  ]);
});
