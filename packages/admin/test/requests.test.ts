import { NO_DETAILS, shortKey, type Pipeline } from '@strandline/pipeline';
import { StrandlineError } from '@strandline/core';
import { connect } from 'node:net';
import pino from 'pino';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { AdminServer, parseAddress } from '../src/index.js';
import { NO_TOTALS, statusWith } from './statuses.js';

const TOKEN = 'a-token';
const READERS = 50;
/** Exceeds Node's default limit for a URL, even before it is escaped. */
const LONG_KEY = '\u{1F600}'.repeat(30_000);

const lines: { readonly msg: string; readonly level: number }[] = [];
const log = pino(
  { level: 'debug' },
  { write: (line) => void lines.push(JSON.parse(line) as (typeof lines)[0]) },
);
const servers: AdminServer[] = [];
const held: string[] = [];

/** A stub with only the members that these requests use. */
function pipelineThat(overrides: object = {}): Pipeline {
  const pause = { by: 'x', at: 'y', note: '' };
  return {
    name: 'orders',
    status: statusWith,
    log,
    details: () => NO_DETAILS,
    totals: () => NO_TOTALS,
    resolveKey: (key: string) => Promise.resolve(key),
    deadLetters: null,
    history: null,
    source: { name: 'a source' },
    offsets: { name: 'a store' },
    key: (key: string) => Promise.resolve({ key }),
    control: {
      pause: () => Promise.resolve({ changed: true, paused: pause }),
      hold: (key: string) => {
        held.push(key);
        return Promise.resolve({ changed: true, held: { key, ...pause } });
      },
    },
    ...overrides,
  } as unknown as Pipeline;
}

async function serving(pipeline = pipelineThat()): Promise<string> {
  const server = new AdminServer({ pipelines: [pipeline], address: parseAddress('0'), log, token: TOKEN });
  servers.push(server);
  return server.start();
}

afterEach(async () => {
  for (const server of servers.splice(0)) await server.stop();
  lines.length = 0;
  held.length = 0;
});

function send(
  url: string,
  init: Omit<RequestInit, 'headers'> & { headers?: Record<string, string> } = {},
): Promise<Response> {
  return fetch(url, { ...init, headers: { 'strandline-token': TOKEN, ...init.headers } });
}

/** Sends a raw HTTP request and returns the raw response. */
async function rawRequest(url: string, text: string): Promise<string> {
  const socket = connect(Number(new URL(url).port), '127.0.0.1').setEncoding('utf8');
  socket.write(text);
  let response = '';
  for await (const part of socket) response += String(part);
  return response;
}

async function post(url: string, path: string, body: string): Promise<[number, unknown]> {
  const response = await send(`${url}/api/v1/pipelines/orders${path}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body,
  });
  return [response.status, await response.json()];
}

describe('a body', () => {
  test.each(['', '{', '{"by":', '['.repeat(100_000), '{"by":"a"}{}'])(
    'that is not JSON is a client error, and is not logged as unexpected',
    async (body) => {
      expect(await post(await serving(), '/pause', body)).toMatchObject([400, { code: 'ADMIN_REQUEST' }]);
      expect(lines.filter(({ level }) => level >= 40)).toEqual([]);
    },
  );

  test.each(['null', '[]', '1', '"by"', '{"__proto__":{"by":"a"}}', '{"constructor":1}', '{"by":""}'])(
    '%s is rejected as invalid',
    async (body) => {
      expect(await post(await serving(), '/pause', body)).toMatchObject([400, { code: 'ADMIN_REQUEST' }]);
    },
  );

  test('that is too large gets a JSON error, with or without a Content-Length', async () => {
    const url = await serving();
    const large = JSON.stringify({ note: 'x'.repeat(1_100_000) });
    expect(await post(url, '/pause', large)).toMatchObject([413, { code: 'ADMIN_TOO_LARGE' }]);
    const chunked = await rawRequest(
      url,
      `POST /api/v1/pipelines/orders/pause HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n` +
        `Strandline-Token: ${TOKEN}\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n` +
        `${large.length.toString(16)}\r\n${large}\r\n0\r\n\r\n`,
    );
    expect(chunked).toMatch(/^HTTP\/1\.1 413 .*ADMIN_TOO_LARGE/s);
  });

  test.each([
    '\u0000',
    '\ud800',
    '__proto__',
    '../',
    '%2f',
    '\u{1F600}',
    '\u202Ertl',
    'a\r\nb',
    'k'.repeat(1_024),
  ])('passes the key %j through unchanged', async (key) => {
    const [status] = await post(await serving(), '/keys/hold', JSON.stringify({ key }));
    expect([status, held]).toEqual([200, [key]]);
  });
});

describe('a URL', () => {
  test.each(['\u0000', '__proto__', '../x', '%2f', LONG_KEY, '\u202Ertl', 'a&b=c#d?e+f g'])(
    'can carry any key',
    async (key) => {
      const response = await send(
        `${await serving()}/api/v1/pipelines/orders/key?key=${encodeURIComponent(key)}`,
      );
      expect(response.status).toBe(200);
      expect(((await response.json()) as { key: string }).key === key).toBe(true);
    },
  );

  test.each([
    '/pipelines/__proto__',
    '/pipelines/%zz',
    '/pipelines/%E0%A4%A/key?key=%E0%A4%A',
    '/pipelines/a%2fb',
    '/pipelines/..%2f..',
  ])('%s is not found', async (path) => {
    const response = await send(`${await serving()}/api/v1${path}`);
    expect([response.status, await response.json()]).toMatchObject([404, { code: 'ADMIN_NOT_FOUND' }]);
  });

  test.each([
    '/audit?limit=1&limit=2',
    '/audit?limit=-1',
    '/audit?limit=1e400',
    '/audit?limit=',
    '/pipelines/orders/key?key=a&key=b',
    '/pipelines/orders/key',
    '/pipelines/orders/letters?after=abc',
    '/pipelines/orders/letters?after=99999999999999999999',
    '/pipelines/orders/letters?olderThan=1e300',
    '/pipelines/orders/letters?olderThan=soon',
  ])('%s is rejected as invalid', async (path) => {
    const response = await send(`${await serving()}/api/v1${path}`);
    expect([response.status, await response.json()]).toMatchObject([400, { code: 'ADMIN_REQUEST' }]);
  });

  test.each(['/%61pi/v1/audit', '/x/../api/v1/audit', '//api/v1/audit', '/API/v1/audit', '/api%2fv1/audit'])(
    '%s does not bypass the access check',
    async (path) => {
      const url = await serving();
      const response = await rawRequest(
        url,
        `GET ${path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n`,
      );
      expect(response).toMatch(/^HTTP\/1\.1 40[14] /);
    },
  );
});

describe('a refused request', () => {
  test('is logged once for each code, and stays out of the audit log', async () => {
    const url = await serving();
    for (let n = 0; n < 3; n += 1) {
      const response = await send(`${url}/api/v1/audit`, { headers: { origin: 'https://evil.example' } });
      expect(response.status).toBe(403);
      expect(response.headers.get('x-content-type-options')).toBe('nosniff');
    }
    expect(lines.filter(({ msg }) => msg.startsWith('audit:'))).toMatchObject([
      { code: 'ADMIN_ORIGIN', method: 'GET', from: '127.0.0.1', untold: 0 },
    ]);
    expect(await (await send(`${url}/api/v1/audit`)).json()).toEqual({ entries: [] });
  });

  test('without a token gets a WWW-Authenticate header', async () => {
    const server = new AdminServer({ pipelines: [], address: parseAddress('0'), log, token: TOKEN });
    servers.push(server);
    const response = await fetch(`${await server.start()}/api/v1/audit`);
    expect([response.status, response.headers.get('www-authenticate')]).toEqual([
      401,
      'Bearer realm="strandline"',
    ]);
  });
});

describe('an audited change', () => {
  test('is kept with the abbreviation of a long key, and passed whole to the logger', async () => {
    const url = await serving();
    await post(url, '/keys/hold', JSON.stringify({ key: LONG_KEY }));
    const { entries } = (await (await send(`${url}/api/v1/audit`)).json()) as {
      entries: { about: { key: string } }[];
    };
    expect(entries[0]?.about.key).toBe(shortKey(LONG_KEY));
    expect(JSON.stringify(lines).includes(LONG_KEY)).toBe(true);
  });

  test('is logged with the key as the pipeline logs keys', async () => {
    const disguised = pino(
      { redact: ['audit.about.key'] },
      { write: (line) => void lines.push(JSON.parse(line) as never) },
    );
    const url = await serving(pipelineThat({ log: disguised }));
    await post(url, '/keys/hold', '{"key":"4711"}');
    expect(JSON.stringify(lines)).toContain('audit: key.hold');
    expect(JSON.stringify(lines)).not.toContain('4711');
  });

  test('is recorded with its error code if it failed', async () => {
    const failed = new StrandlineError('OFFSETS_UNAVAILABLE', 'Away.', 'Wait.');
    const url = await serving(pipelineThat({ control: { pause: () => Promise.reject(failed) } }));
    expect(await post(url, '/pause', '{}')).toMatchObject([503, { code: 'OFFSETS_UNAVAILABLE' }]);
    expect(await (await send(`${url}/api/v1/audit`)).json()).toMatchObject({
      entries: [{ action: 'pipeline.pause', outcome: 'OFFSETS_UNAVAILABLE' }],
    });
  });

  test('to a missing bookmark is recorded as failed', async () => {
    const bookmarks = { delete: () => Promise.resolve(false) };
    const url = await serving(pipelineThat({ bookmarks }));
    expect((await post(url, '/bookmarks/delete', '{"name":"x"}'))[0]).toBe(404);
    expect(await (await send(`${url}/api/v1/audit`)).json()).toMatchObject({
      entries: [{ action: 'bookmark.delete', outcome: 'ADMIN_NOT_FOUND' }],
    });
  });
});

describe('the live stream', () => {
  test('does not count HEAD requests or disconnected clients towards its limit', async () => {
    const url = `${await serving()}/api/v1/live`;
    for (let n = 0; n < READERS; n += 1) await send(url, { method: 'HEAD' });
    const readers = Array.from({ length: READERS + 5 }, () => new AbortController());
    // Keep the responses: fetch closes the connection of one that is garbage-collected, which frees its slot.
    const responses = await Promise.all(readers.map(({ signal }) => send(url, { signal })));
    expect(responses.filter(({ status }) => status === 200)).toHaveLength(READERS);
    expect(responses.filter(({ status }) => status === 503)).toHaveLength(5);
    for (const reader of readers) reader.abort();
    await vi.waitFor(async () => {
      const last = new AbortController();
      const { status } = await send(url, { signal: last.signal });
      last.abort();
      expect(status).toBe(200);
    }, 10_000);
  });

  test('logs a failed snapshot and continues', async () => {
    let fails = false;
    const details = (): object => {
      if (fails) throw new Error('status unavailable');
      return NO_DETAILS;
    };
    const url = await serving(pipelineThat({ details }));
    const reader = (await send(`${url}/api/v1/live`)).body?.getReader();
    await reader?.read();
    fails = true;
    await vi.waitFor(() => {
      expect(lines.some(({ msg }) => msg === 'cannot read pipeline status for the live stream')).toBe(true);
    }, 10_000);
    fails = false;
    expect((await reader?.read())?.done).toBe(false);
    await reader?.cancel();
  });
});

test('a slow change times out, and is audited when it ends', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  let end: (result: object) => void = () => undefined;
  const never = new Promise<object>((resolve) => (end = resolve));
  const url = await serving(pipelineThat({ control: { pause: () => never } }));
  const response = post(url, '/pause', '{}');
  await vi.waitFor(() => {
    vi.advanceTimersByTime(1_000);
    expect(vi.getTimerCount()).toBeGreaterThan(0);
  });
  for (let n = 0; n < 40; n += 1) await vi.advanceTimersByTimeAsync(1_000);
  vi.useRealTimers();
  expect(await response).toMatchObject([503, { code: 'ADMIN_LATE' }]);
  end({ changed: true, paused: { by: 'x', at: 'y', note: '' } });
  await vi.waitFor(async () => {
    expect(await (await send(`${url}/api/v1/audit`)).json()).toMatchObject({
      entries: [{ outcome: 'done' }],
    });
  });
});

const NOTHING_HELD = {
  control: { controls: () => Promise.resolve({ paused: null, held: [] }) },
  strands: () => Promise.resolve({ strands: [] }),
};

test.each([
  ['/letters/skip', { key: '' }, 'key is empty'],
  ['/keys/hold', {}, 'key is missing'],
  ['/letters/discard', { keys: [] }, 'keys is empty'],
  ['/letters/retry', { state: 'gone' }, 'state must be waiting or handled or skipped or discarded'],
  ['/rebuilds', { keysChangedSince: { time: '' } }, 'keysChangedSince.time is empty'],
  ['/replays', { from: { time: '' } }, 'from.time is empty'],
])('%s says in words what is wrong with %j', async (route, body, says) => {
  const response = await send(`${await serving()}/api/v1/pipelines/orders${route}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  });
  expect(await response.json()).toMatchObject({
    code: 'ADMIN_REQUEST',
    problem: `Invalid request: ${says}.`,
  });
});

test('olderThan is milliseconds or a duration', async () => {
  const filters: unknown[] = [];
  const record = (filter: unknown): Promise<never[]> => {
    filters.push(filter);
    return Promise.resolve([]);
  };
  const url = await serving(
    pipelineThat({ ...NOTHING_HELD, deadLetters: { list: record, retry: record, counts: () => ({}) } }),
  );
  for (const olderThan of ['10m', 600_000]) {
    await (await send(`${url}/api/v1/pipelines/orders/letters?olderThan=${String(olderThan)}`)).text();
    await post(url, '/letters/retry', JSON.stringify({ olderThan }));
  }
  expect(filters).toEqual(Array.from({ length: 4 }, () => ({ olderThan: 600_000 })));
});

test('a list of dead letters is filled from short pages, because the console takes a short one for the end', async () => {
  const list = (_: unknown, { after }: { after: string | null }): Promise<object[]> =>
    Promise.resolve([{ id: String(Number(after) + 1), event: { transaction: {} }, failure: null }]);
  const url = await serving(pipelineThat({ ...NOTHING_HELD, deadLetters: { list, counts: () => ({}) } }));
  const response = await send(`${url}/api/v1/pipelines/orders/letters?after=4&limit=3`);
  expect(await response.json()).toMatchObject({ letters: [{ id: '5' }, { id: '6' }, { id: '7' }] });
});

describe('behind a balancer', () => {
  const hold = (url: string, headers: Record<string, string>): Promise<Response> =>
    send(`${url}/api/v1/pipelines/orders/keys/hold`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...headers },
      body: '{"key":"a"}',
    });
  const actionFor = async (url: string): Promise<Record<string, string>> => {
    const { headers } = await send(`${url}/api/v1/audit`);
    return { 'strandline-action': `${String(headers.get('strandline-process'))} 1` };
  };

  test('a standby declines a request for the owner, and closes the connection', async () => {
    const url = await serving(pipelineThat({ status: () => statusWith({ owned: false }) }));
    const { status, headers } = await hold(url, { 'strandline-if-owner': 'orders' });
    expect([status, headers.get('connection'), held]).toEqual([204, 'close', []]);
  });

  test('an action is carried out once, and only by the process that it names', async () => {
    const [url, other] = [await serving(), await serving()];
    const action = await actionFor(url);
    const responses = [
      ...(await Promise.all([hold(url, action), hold(url, action)])),
      await hold(url, action),
    ];
    for (const response of responses)
      expect([response.status, await response.json()]).toMatchObject([200, { held: { key: 'a' } }]);
    expect((await hold(other, action)).status).toBe(204);
    expect((await send(`${url}/api/v1/audit`, { headers: action })).status).toBe(204);
    expect(held).toEqual(['a']);
  });

  test('a withdrawn action is never carried out', async () => {
    const url = await serving();
    const action = await actionFor(url);
    expect((await send(`${url}/api/v1/audit`, { headers: action })).status).toBe(200);
    expect([(await hold(url, action)).status, held]).toEqual([204, []]);
  });

  test('the live stream tells nginx not to buffer it', async () => {
    const { headers, body } = await send(`${await serving()}/api/v1/live`);
    await body?.cancel();
    expect(headers.get('x-accel-buffering')).toBe('no');
  });
});
