import { Pool, type Dispatcher } from 'undici';
import { assert, expect, it } from 'vitest';
import { Pools } from '../../src/webhook/pools.js';
import { proxySettings } from '../../src/webhook/proxy-options.js';

const options = {
  connections: null,
  connectTimeout: 1_000,
  refusePrivateAddresses: false,
  tls: {},
  proxy: proxySettings(false, null),
};
const origin = (n: number): string => `http://h${String(n)}.invalid`;
function asPool(dispatcher: Dispatcher): Pool {
  assert(dispatcher instanceof Pool);
  return dispatcher;
}
const itself = (pool: Dispatcher): Promise<Pool> => Promise.resolve(asPool(pool));

it('keeps the connections of the hundred origins that were used last', async () => {
  const pools = new Pools(options);
  const opened = [];
  for (let n = 0; n < 100; n += 1) opened.push(await pools.use(origin(n), itself));
  expect(await pools.use(origin(0), itself), 'the same one').toBe(opened[0]);
  await pools.use(origin(100), itself);
  expect(opened.map(({ closed }) => closed).indexOf(true), 'used least recently').toBe(1);
  expect(opened.filter(({ closed }) => closed)).toHaveLength(1);
  await pools.close(true);
  expect(opened.filter(({ closed }) => !closed)).toEqual([]);
});

it('closes pools above the limit only once they are idle', async () => {
  const pools = new Pools(options);
  const used: Pool[] = [];
  let end: () => void = () => undefined;
  const ended = new Promise<void>((resolve) => {
    end = resolve;
  });
  const all = Promise.all(
    Array.from({ length: 150 }, (_, n) =>
      pools.use(origin(n), async (pool) => {
        used.push(asPool(pool));
        await ended;
        return asPool(pool).closed;
      }),
    ),
  );
  await expect.poll(() => used.length).toBe(150);
  expect(used.filter(({ closed }) => closed)).toEqual([]);
  end();
  await all;
  expect(used.filter(({ closed }) => closed)).toHaveLength(50);
  await pools.close(true);
});

it('replaces a pool that is never idle, and stays within the limit on connections', async () => {
  const pools = new Pools({ ...options, connections: 2 });
  const running: { pool: Pool; end: () => void }[] = [];
  const request = (signal?: AbortSignal): Promise<void> =>
    pools.use(
      origin(0),
      (pool) => new Promise<void>((end) => running.push({ pool: asPool(pool), end })),
      signal,
    );
  await pools.load();
  const stop = new AbortController();
  const [slow, refused, aborted, next] = [request(), request(), request(stop.signal), request()];
  await expect.poll(() => running.length).toBe(2);
  pools.failed(origin(0));
  stop.abort(new Error('stopped'));
  await expect(aborted).rejects.toThrow('stopped');
  expect(running).toHaveLength(2);
  running[1]?.end();
  await expect.poll(() => running.map(({ pool }) => pool.closed)).toEqual([true, true, false]);
  for (const { end } of running) end();
  await Promise.all([slow, refused, next, pools.close(true)]);
});
