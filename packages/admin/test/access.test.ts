import { describe, expect, test } from 'vitest';
import { checkTokens, refusalOf, type AccessRules, type Caller } from '../src/guard/access.js';

const TOKEN = 'correct-horse';
const open: AccessRules = { loopback: true, token: null, readOnly: false };
const closed: AccessRules = { loopback: false, token: TOKEN, readOnly: false };

const reading: Caller = {
  method: 'GET',
  path: '/api/v1/pipelines',
  target: 'localhost:9464',
  host: 'localhost:9464',
  origin: null,
  site: null,
  authorization: null,
  contentType: null,
};
const changing: Caller = { ...reading, method: 'POST', contentType: 'application/json' };
const withToken = { host: 'ops.example:9464', authorization: `Bearer ${TOKEN}` };
const guarded: AccessRules = { ...closed, loopback: true };
const overHttp: Caller = { ...changing, origin: 'http://proxy.example', pageOrigin: 'http://proxy.example' };

describe('a request is allowed', () => {
  test.each([
    ['reading on this machine', reading, open],
    ['by IPv4 address', { ...reading, host: '127.0.0.1:9464' }, open],
    ['by IPv6 address', { ...reading, host: '[::1]:9464' }, open],
    ['changing, without a browser', changing, open],
    ['changing, from the console itself', { ...changing, origin: 'http://localhost:9464' }, open],
    ['reading, from the console itself', { ...reading, site: 'same-origin' }, open],
    ['reading, by direct navigation', { ...reading, site: 'none' }, open],
    [
      'changing, from the console behind a proxy that has changed the host',
      { ...changing, ...withToken, origin: 'https://ops.example', host: 'inside:9464', site: 'same-origin' },
      closed,
    ],
    [
      "under a proxy's name on loopback, with the token",
      { ...reading, ...withToken, target: 'ops.example' },
      guarded,
    ],
    [
      'changing, from the console over plain HTTP with a rewritten host',
      { ...overHttp, ...withToken },
      guarded,
    ],
    ['from elsewhere, with the token', { ...changing, ...withToken }, closed],
    ['reading from a read-only server', reading, { ...open, readOnly: true }],
    ['JSON with a character set', { ...changing, contentType: 'application/json; charset=utf-8' }, open],
  ] as const)('%s', (_, caller, rules) => {
    expect(refusalOf(caller, rules)).toBeNull();
  });
});

describe('a request is refused', () => {
  test.each([
    ['a rebound DNS name', { ...reading, host: 'evil.example:9464' }, open, 'ADMIN_HOST'],
    ['a name that starts with localhost', { ...reading, host: 'localhost.evil.example' }, open, 'ADMIN_HOST'],
    ['a public name that resolves to loopback', { ...reading, host: '127.0.0.1.nip.io' }, open, 'ADMIN_HOST'],
    ['a name with a user', { ...reading, host: 'localhost@evil.example' }, open, 'ADMIN_HOST'],
    ['an IPv4-mapped IPv6 address', { ...reading, host: '[::ffff:127.0.0.1]' }, open, 'ADMIN_HOST'],
    ['another host in the request line', { ...reading, target: 'evil.example' }, open, 'ADMIN_HOST'],
    ['a read from another site', { ...reading, site: 'cross-site' }, open, 'ADMIN_ORIGIN'],
    ['a read from another port of this machine', { ...reading, site: 'same-site' }, open, 'ADMIN_ORIGIN'],
    ['a read with a foreign Origin', { ...reading, origin: 'https://evil.example' }, open, 'ADMIN_ORIGIN'],
    ['a cross-site change without an Origin', { ...changing, site: 'cross-site' }, open, 'ADMIN_ORIGIN'],
    ['a repeated token', { ...reading, authorization: `Bearer ${TOKEN} ${TOKEN}` }, closed, 'ADMIN_TOKEN'],
    ['a rebound name without the token', { ...reading, host: 'evil.example' }, guarded, 'ADMIN_TOKEN'],
    [
      'a rebound name if only the wait token is set',
      { ...reading, host: 'evil.example' },
      { ...open, waitToken: 'wait' },
      'ADMIN_HOST',
    ],
    ['a page that is rebound to a proxy, where no token is required', overHttp, open, 'ADMIN_ORIGIN'],
    [
      'another site with the token',
      { ...overHttp, ...withToken, site: 'cross-site' },
      guarded,
      'ADMIN_ORIGIN',
    ],
    [
      'a foreign Origin with the token',
      { ...overHttp, ...withToken, origin: 'http://evil.example' },
      guarded,
      'ADMIN_ORIGIN',
    ],
    ['no host', { ...reading, host: null }, open, 'ADMIN_HOST'],
    ['no token', { ...reading, host: 'ops.example' }, closed, 'ADMIN_TOKEN'],
    ['a wrong token', { ...reading, authorization: 'Bearer correct-horsf' }, closed, 'ADMIN_TOKEN'],
    ['a longer token', { ...reading, authorization: `Bearer ${TOKEN}x` }, closed, 'ADMIN_TOKEN'],
    ['another scheme', { ...reading, authorization: `Basic ${TOKEN}` }, closed, 'ADMIN_TOKEN'],
    [
      'no token on a loopback server that requires one',
      reading,
      { ...closed, loopback: true },
      'ADMIN_TOKEN',
    ],
    ['a form of another site', { ...changing, origin: 'https://evil.example' }, open, 'ADMIN_ORIGIN'],
    ['an opaque origin', { ...changing, origin: 'null' }, open, 'ADMIN_ORIGIN'],
    ['another port of this machine', { ...changing, origin: 'http://localhost:3000' }, open, 'ADMIN_ORIGIN'],
    ['a change on a read-only server', changing, { ...open, readOnly: true }, 'ADMIN_READ_ONLY'],
    ['a form', { ...changing, contentType: 'application/x-www-form-urlencoded' }, open, 'ADMIN_CONTENT_TYPE'],
    ['text that looks like JSON', { ...changing, contentType: 'text/plain' }, open, 'ADMIN_CONTENT_TYPE'],
    ['no content type', { ...changing, contentType: null }, open, 'ADMIN_CONTENT_TYPE'],
  ] as const)('%s', (_, caller, rules, code) => {
    expect(refusalOf(caller, rules)?.code).toBe(code);
  });
});

describe('a token', () => {
  test.each(['', 'two words', 'line\n', 'schlüssel', '\u0000'])('%j is rejected', (token) => {
    expect(() => {
      checkTokens({ admin: token, wait: undefined });
    }).toThrow(expect.objectContaining({ code: 'ADMIN_CONFIG' }));
  });

  test('may contain any ASCII punctuation', () => {
    const token = 'a+/=~!"#$%&\'()*,-.:;<>?@[]^_`{|}';
    checkTokens({ admin: token, wait: undefined });
    const caller = { ...reading, authorization: `bearer ${token}` };
    expect(refusalOf(caller, { ...closed, token })).toBeNull();
  });
});

describe('the wait token', () => {
  const waiting = { ...reading, path: '/api/v1/pipelines/orders/wait', authorization: 'Bearer only-wait' };

  test.each([open, closed, { ...closed, token: null }])(
    'permits waiting and nothing else, with %o',
    (base) => {
      const rules = { ...base, waitToken: 'only-wait' };
      expect(refusalOf(waiting, rules)).toBeNull();
      for (const other of [
        { path: '/api/v1/pipelines/wait' },
        { path: '/api/v1/pipelines/orders/dead-letters/wait' },
        changing,
      ])
        expect(refusalOf({ ...waiting, ...other, authorization: waiting.authorization }, rules)?.code).toBe(
          'ADMIN_TOKEN_SCOPE',
        );
      expect(refusalOf({ ...waiting, authorization: null }, rules)?.code).toBe(
        base.loopback ? undefined : 'ADMIN_TOKEN',
      );
    },
  );

  test('must differ from the admin token', () => {
    expect(() => {
      checkTokens({ admin: TOKEN, wait: TOKEN });
    }).toThrow('the same as the admin token');
  });
});
