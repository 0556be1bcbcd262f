import { hasSubscribers } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { definePipeline, memoryOffsets } from 'strandline';
import { mountAdmin, type MountedAdmin } from 'strandline/admin';
import { memorySource, testContext } from 'strandline/testing';
import { expect, onTestFinished, test } from 'vitest';

const { log } = testContext();
const headers = { authorization: 'Bearer secret', 'content-type': 'application/json' };

const orders = () =>
  definePipeline({ name: 'orders', source: memorySource(), offsets: memoryOffsets(), log, handle: () => 1 });

async function host(token: string, listener: (admin: MountedAdmin) => RequestListener) {
  const pipeline = orders();
  const admin = await mountAdmin({ pipelines: [pipeline], token, log });
  await pipeline.start();
  const server = createServer(listener(admin)).listen(0, '127.0.0.1');
  onTestFinished(async () => {
    admin.stop();
    server.close().closeAllConnections();
    await pipeline.stop();
  });
  await once(server, 'listening');
  const url = `http://127.0.0.1:${String((server.address() as AddressInfo).port)}`;
  const statuses = (...paths: string[]): Promise<number[]> =>
    Promise.all(paths.map(async (path) => (await fetch(url + path)).status));
  return { admin, url, server, statuses };
}

test("without a token only health and metrics are served, also on loopback, and the rest is the host's", async () => {
  const globals = [Request, Response];
  const { statuses } = await host('', ({ handle }) => (request, response) => {
    handle(request, response, () => response.writeHead(418).end());
  });
  expect(await statuses('/strandline/healthz', '/strandline/metrics')).toEqual([200, 200]);
  expect(await statuses('/strandline/', '/strandline/api/v1/pipelines')).toEqual([404, 404]);
  expect(await statuses('/healthz', '/strandlines')).toEqual([418, 418]);
  expect([Request, Response]).toEqual(globals);
});

test('the API needs the token, and works behind a router and a body parser', async () => {
  const { url, statuses } = await host('secret', ({ handle }) => (request, response) => {
    void (request.method === 'POST' ? json(request) : Promise.resolve({})).then((body) => {
      handle(Object.assign(request, { body, originalUrl: request.url, url: '/stripped' }), response);
    });
  });
  expect(await statuses('/strandline/api/v1/pipelines', '/other')).toEqual([401, 404]);
  for (const query of ['', '?a=b'])
    expect((await fetch(`${url}/strandline${query}`)).url).toBe(`${url}/strandline/`);
  const post = async (path: string, body: object): Promise<unknown> =>
    (
      await fetch(`${url}/strandline/api/v1/pipelines/orders/${path}`, {
        method: 'POST',
        headers,
        body: JSON.stringify(body),
      })
    ).json();
  expect(await post('bookmarks', { name: 'today' })).toMatchObject({ name: 'today' });
  expect(await post('rebuilds', {})).toMatchObject({
    code: 'REPLAY_CONFIG',
    problem: expect.stringContaining('no onReplayStart') as string,
  });
});

test('a stop ends the live stream and refuses further requests, so that the host can close', async () => {
  const { admin, url, server, statuses } = await host('secret', ({ handle }) => handle);
  const live = await fetch(`${url}/strandline/api/v1/live`, { headers });
  expect(Object.fromEntries(live.headers)).toMatchObject({
    'cache-control': 'no-store, no-transform',
    connection: 'close',
  });
  admin.stop();
  expect(hasSubscribers('strandline:turn:timed')).toBe(false);
  expect(await live.text()).toContain('event: look');
  expect(await statuses('/strandline/api/v1/live')).toEqual([503]);
  await once(server.close(), 'close');
});

test('an invalid path is refused', async () => {
  await expect(mountAdmin({ pipelines: [orders()], path: 'strandline/', log })).rejects.toMatchObject({
    code: 'ADMIN_CONFIG',
  });
});
