import {
  drizzleExecutor,
  insertEvent,
  insertEvents,
  knexExecutor,
  kyselyExecutor,
  mysql2CallbackExecutor,
  mysql2Executor,
  pgExecutor,
  prismaExecutor,
  sequelizeExecutor,
  typeormExecutor,
  type Executor,
} from '@strandline/outbox';
import { describe, expect, test, vi } from 'vitest';

const EVENT = { key: '42', type: 'OrderPaid', payload: { cents: 450 } };

/** Like `mockDeep` of jest-mock-extended, it creates each member at its first read. A call adds the member's path to `calls`. */
function deepMock(calls: string[], result: (path: string) => unknown, path = ''): never {
  const target = (): unknown => {
    calls.push(path);
    return result(path);
  };
  return new Proxy(target as unknown as Record<PropertyKey, unknown>, {
    get(members, name) {
      if (name === 'then' || typeof name === 'symbol') return undefined;
      return (members[name] ??= deepMock(calls, result, path === '' ? name : `${path}.${name}`));
    },
  }) as never;
}

const CLIENTS: readonly [name: string, method: string, wrap: (client: never) => Executor][] = [
  ['pg', 'query', (client) => pgExecutor(client)],
  ['mysql2', 'execute', (client) => mysql2Executor(client)],
  ['Knex', 'raw', (client) => knexExecutor(client, 'postgres')],
  ['Kysely', 'executeQuery', (client) => kyselyExecutor(client, 'postgres')],
  ['Drizzle', 'execute', (client) => drizzleExecutor(client, () => ({}), 'postgres')],
  ['Prisma on Postgres', '$executeRawUnsafe', (client) => prismaExecutor(client, 'postgres')],
  ['Prisma on MySQL', '$executeRawUnsafe', (client) => prismaExecutor(client, 'mysql')],
  ['TypeORM', 'query', (client) => typeormExecutor(client, 'postgres')],
  ['Sequelize', 'query', (client) => sequelizeExecutor(client, null, 'postgres')],
];

describe.each(CLIENTS)('a mock of %s records each insert as one call of %s', (_, method, wrap) => {
  test.each<[string, (calls: string[]) => never]>([
    ['only that function', (calls) => ({ [method]: () => void calls.push(method) }) as never],
    ['deep, returning nothing', (calls) => deepMock(calls, () => undefined)],
    ['deep, returning null', (calls) => deepMock(calls, () => null)],
    ['deep, returning further mocks', (calls) => deepMock(calls, () => deepMock([], () => undefined))],
  ])('%s', async (_kind, mock) => {
    const calls: string[] = [];
    const client = mock(calls);
    await insertEvent(wrap(client), EVENT);
    await insertEvents(wrap(client), [EVENT, EVENT]);
    expect(calls).toEqual([method, method]);
  });
});

test('a deep mock of Prisma with a model named raw is no Prisma 8', async () => {
  const calls: string[] = [];
  const prisma = deepMock(calls, () => undefined);
  (prisma as { raw: { count(): void } }).raw.count();
  await insertEvent(prismaExecutor(prisma, 'postgres'), EVENT);
  expect(calls).toEqual(['raw.count', '$executeRawUnsafe']);
});

test('a mock of Prisma 8 records a query, even if raw.sql returns nothing', async () => {
  const flat = { raw: { sql: vi.fn() }, query: vi.fn() };
  await insertEvent(prismaExecutor(flat, 'postgres'), EVENT);
  expect(flat.query).toHaveBeenCalledOnce();

  const calls: string[] = [];
  const deep = deepMock(calls, () => undefined);
  (deep as typeof flat).raw.sql = vi.fn(() => ({ affectedCount: () => ({ build: () => 'plan' }) }));
  await insertEvent(prismaExecutor(deep, 'postgres'), EVENT);
  expect(calls).toEqual(['query']);
});

test('a proxy that only forwards reads to Kysely still skips its plugins', async () => {
  const bare = { executeQuery: vi.fn() };
  const real = { isTransaction: true, executeQuery: vi.fn(), withoutPlugins: () => bare };
  const proxy = new Proxy({} as typeof real, { get: (_, name): unknown => Reflect.get(real, name) });
  await insertEvent(kyselyExecutor(proxy, 'postgres'), EVENT);
  expect(bare.executeQuery).toHaveBeenCalledOnce();
});

test('a mock of a callback-style connection may call back without arguments', async () => {
  const execute = vi.fn((_sql: string, _params: unknown, done: () => void) => {
    done();
  });
  await insertEvent(mysql2CallbackExecutor({ execute } as never), EVENT);
  expect(execute).toHaveBeenCalledOnce();
});
