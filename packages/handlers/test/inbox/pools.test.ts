import callbacks from 'mysql2';
import mysql from 'mysql2/promise';
import pg from 'pg';
import { definePipeline, memoryOffsets, postgres, route, routeEffect, webhook } from 'strandline';
import { testContext, testEvent } from 'strandline/testing';
import { describe, expect, it } from 'vitest';
import { inbox } from '../../src/inbox/index.js';
import { isMysqlPool, isPostgresPool } from '../../src/inbox/pools/recognize.js';

describe('the arguments of inbox()', () => {
  it('may be a pg pool', () => {
    const pool = new pg.Pool();
    expect(isPostgresPool(pool)).toBe(true);
    expect(isMysqlPool(pool)).toBe(false);
  });

  it('may be a mysql2/promise pool', () => {
    const pool = mysql.createPool({});
    expect(isPostgresPool(pool)).toBe(false);
    expect(isMysqlPool(pool)).toBe(true);
    expect(isMysqlPool(callbacks.createPool({}).promise())).toBe(true);
  });

  it.each([
    ['a pg client', new pg.Client()],
    ['a mysql2 pool cluster', mysql.createPoolCluster()],
    ['a namespace of a pool cluster', mysql.createPoolCluster().of('*')],
    ['a pool of another library', { getConnection: () => null, query: () => null, execute: () => null }],
    ['nothing', undefined],
    ['null', null],
    ['a connection string', 'postgres://localhost'],
  ])('may not be %s', (_, pool) => {
    expect(() => inbox(pool as unknown as pg.Pool, () => undefined)).toThrow(
      expect.objectContaining({ code: 'INBOX_CONFIG' }),
    );
  });

  it('may not be a mysql2 callback pool, and the error says how to convert it', () => {
    const pool: unknown = callbacks.createPool({});
    expect(() => inbox(pool as mysql.Pool, () => undefined)).toThrow('pool.promise()');
  });

  it('must include a function as the effect', () => {
    expect(() => inbox(new pg.Pool(), 'effect' as never)).toThrow(
      expect.objectContaining({ code: 'INBOX_CONFIG' }),
    );
  });
});

describe('a router in the wrong place', () => {
  const routes = [{ paid: () => undefined }, { unknown: 'fail' }] as const;
  const [event, ctx] = [testEvent({ type: 'paid' }), testContext()];

  it.each([
    ['route', route(...routes), 'Use routeEffect()'],
    [
      'webhook',
      webhook({ url: 'https://example.com', secret: `whsec_${btoa('x'.repeat(32))}` }),
      'in place of an effect',
    ],
  ])('%s is refused as the effect of an inbox', (_, handler, remedy) => {
    expect(() => inbox(new pg.Pool(), handler as never)).toThrow(remedy);
  });

  it('routeEffect is refused as the handler of a pipeline', () => {
    const source = postgres({ url: 'postgres://localhost/shop', outbox: { preset: 'strandline' } });
    const handle = routeEffect(...routes) as never;
    expect(() => definePipeline({ name: 'p', source, offsets: memoryOffsets(), handle })).toThrow(
      'inbox(client, routeEffect(…))',
    );
  });

  it('names the remedy when a function hides it until the call', async () => {
    const call = (router: unknown, ...args: unknown[]): Promise<void> =>
      (router as (...given: unknown[]) => Promise<void>)(...args);
    await expect(call(route(...routes), {}, event, ctx)).rejects.toThrow('use routeEffect()');
    for (const input of [event, [event]])
      await expect(call(routeEffect(...routes), input, ctx)).rejects.toThrow('Pass it to an inbox');
  });
});
