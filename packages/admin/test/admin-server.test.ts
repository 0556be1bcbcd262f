import type { Pipeline, PipelineStatus } from '@strandline/pipeline';
import { Server } from 'node:net';
import pino from 'pino';
import { afterEach, expect, test, vi } from 'vitest';
import { NO_TRENDS } from '../../delivery/src/status/instance-details.js';
import { AdminServer, parseAddress } from '../src/index.js';
import { detailsOf, NO_TOTALS, statusWith } from './statuses.js';

const servers: AdminServer[] = [];
const log = pino({ level: 'silent' });

/** A stub with only the members that health checks and sampling use. */
function pipelineWith(status: () => PipelineStatus): Pipeline {
  let stalledAfter = 60;
  return {
    name: 'orders',
    status,
    totals: () => NO_TOTALS,
    // Any unsettled event has been stalled for a second.
    details: () => ({
      ...detailsOf(status()),
      trends: { ...NO_TRENDS, stalledAfter, stalledFor: Math.min(1, status().unsettled) },
    }),
    setStalledAfter: (milliseconds: number) => (stalledAfter = milliseconds / 1_000),
  } as unknown as Pipeline;
}

afterEach(async () => {
  vi.useRealTimers();
  for (const server of servers.splice(0)) await server.stop();
});

async function serving(status: () => PipelineStatus, stalledAfter?: number): Promise<string> {
  const server = new AdminServer({
    pipelines: [pipelineWith(status)],
    address: parseAddress('0'),
    log,
    token: 'a-token',
    ...(stalledAfter === undefined ? {} : { stalledAfter }),
  });
  servers.push(server);
  return server.start();
}

async function getJson(url: string): Promise<[number, unknown]> {
  const response = await fetch(url, { headers: { authorization: 'Bearer a-token' } });
  return [response.status, await response.json()];
}

test('/livez passes during start-up, and the other probes pass once the pipeline runs', async () => {
  let status = statusWith({ state: 'starting' });
  const url = await serving(() => status);
  expect(await getJson(`${url}/livez`)).toEqual([200, { status: 'ok' }]);
  expect(await getJson(`${url}/readyz`)).toMatchObject([
    503,
    { pipelines: [{ reasons: ['the pipeline is starting'] }] },
  ]);
  status = statusWith();
  expect(await getJson(`${url}/readyz`)).toMatchObject([
    200,
    { status: 'ok', pipelines: [{ pipeline: 'orders' }] },
  ]);
  expect(await getJson(`${url}/healthz`)).toMatchObject([200, { status: 'ok' }]);
});

test('a pipeline that is stalled for stalledAfter is ready but not healthy', async () => {
  const url = await serving(() => statusWith({ unsettled: 1, halted: 1 }), 1);
  expect(await getJson(`${url}/healthz`)).toMatchObject([503, { status: 'failing' }]);
  expect(await getJson(`${url}/readyz`)).toMatchObject([200, { status: 'ok' }]);
});

test('an address in use fails with ADMIN_LISTEN, and stop works in any state', async () => {
  const url = await serving(() => statusWith());
  const second = new AdminServer({ pipelines: [], address: parseAddress(new URL(url).port), log });
  await expect(second.start()).rejects.toMatchObject({ code: 'ADMIN_LISTEN' });
  await second.stop();
  const [first] = servers;
  await first?.stop();
  await first?.stop();
  await expect(fetch(`${url}/livez`)).rejects.toThrow();
});

test.each(['0', '0.0.0.0:0'])(
  'the address %s serves the API only with a token, and health without one',
  async (text) => {
    const address = parseAddress(text);
    const [without, guarded] = [undefined, 'a-token'].map((token) => {
      const server = new AdminServer({ pipelines: [pipelineWith(statusWith)], address, log, token });
      servers.push(server);
      return server;
    });
    const open = (await without?.start())?.replace('0.0.0.0', '127.0.0.1') ?? '';
    expect((await fetch(`${open}/readyz`)).status).toBe(200);
    expect(await getJson(`${open}/api/v1/audit`)).toMatchObject([
      404,
      { remedy: expect.stringContaining('STRANDLINE_ADMIN_TOKEN') as string },
    ]);
    const closed = (await guarded?.start())?.replace('0.0.0.0', '127.0.0.1') ?? '';
    expect((await fetch(`${closed}/readyz`)).status).toBe(200);
    const refused = await fetch(`${closed}/api/v1/audit`);
    expect([refused.status, await refused.json()]).toMatchObject([401, { code: 'ADMIN_TOKEN' }]);
    const headers = { authorization: 'Bearer a-token' };
    const response = await fetch(`${closed}/api/v1/audit`, { headers });
    expect([response.status, await response.json()]).toEqual([200, { entries: [] }]);
    expect(response.headers.get('cache-control')).toBe('no-store');
  },
);

test('the OpenAPI document keeps the schema names that generated clients use', async () => {
  const [, document] = await getJson(`${await serving(() => statusWith())}/api/v1/openapi.json`);
  const { schemas } = (document as { components: { schemas: object } }).components;
  expect(Object.keys(schemas)).toEqual(
    expect.arrayContaining([
      'AuditEntry',
      'Bookmark',
      'ErrorGroups',
      'Finding',
      'Health',
      'HeldKey',
      'Instance',
      'Key',
      'KeyEvents',
      'Letter',
      'LetterCounts',
      'Offset',
      'Order',
      'Payload',
      'Pipeline',
      'Problem',
      'Replay',
      'Sample',
      'Strand',
      'StrandList',
    ]),
  );
});

test('a server error is logged, and the server keeps listening', async () => {
  const listen = vi.spyOn(Server.prototype, 'listen');
  const error = vi.spyOn(log, 'error');
  const url = await serving(() => statusWith());
  const [server] = listen.mock.contexts;
  if (!(server instanceof Server)) throw new Error('nothing listens');
  const failure = Object.assign(new Error('accept EMFILE'), { code: 'EMFILE' });
  server.emit('error', failure);
  expect(error).toHaveBeenCalledWith({ err: failure }, expect.any(String));
  expect(await getJson(`${url}/livez`)).toEqual([200, { status: 'ok' }]);
});
