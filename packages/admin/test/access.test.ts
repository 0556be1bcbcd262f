import { describe, expect, test } from 'vitest';
import { checkTokens, refusalOf, type AccessRules, type Caller } from '../src/guard/access.js';

const TOKEN = 'correct-horse';
const guarded: AccessRules = { token: TOKEN, readOnly: false };

const reading: Caller = {
  method: 'GET',
  path: '/api/v1/pipelines',
  host: 'localhost:9464',
  origin: null,
  site: null,
  authorization: `Bearer ${TOKEN}`,
  contentType: null,
};
const changing: Caller = { ...reading, method: 'POST', contentType: 'application/json' };
const overHttp: Caller = { ...changing, origin: 'http://proxy.example', pageOrigin: 'http://proxy.example' };

describe('a request is allowed', () => {
  test.each([
    ['reading on this machine', reading, guarded],
    ['changing, without a browser', changing, guarded],
    ['changing, from the console itself', { ...changing, origin: 'http://localhost:9464' }, guarded],
    ['reading, from the console itself', { ...reading, site: 'same-origin' }, guarded],
    ['reading, by direct navigation', { ...reading, site: 'none' }, guarded],
    [
      'changing, from the console behind a proxy that has changed the host',
      { ...changing, origin: 'https://ops.example', host: 'inside:9464', site: 'same-origin' },
      guarded,
    ],
    ["under a proxy's name", { ...reading, host: 'ops.example' }, guarded],
    ['changing, from the console over plain HTTP with a rewritten host', overHttp, guarded],
    ['reading from a read-only server', reading, { ...guarded, readOnly: true }],
    ['JSON with a character set', { ...changing, contentType: 'application/json; charset=utf-8' }, guarded],
  ] as const)('%s', (_, caller, rules) => {
    expect(refusalOf(caller, rules)).toBeNull();
  });
});

describe('a request is refused', () => {
  test.each([
    ['a read from another site', { ...reading, site: 'cross-site' }, guarded, 'ADMIN_ORIGIN'],
    ['a read from another port of this machine', { ...reading, site: 'same-site' }, guarded, 'ADMIN_ORIGIN'],
    ['a read with a foreign Origin', { ...reading, origin: 'https://evil.example' }, guarded, 'ADMIN_ORIGIN'],
    ['a cross-site change without an Origin', { ...changing, site: 'cross-site' }, guarded, 'ADMIN_ORIGIN'],
    ['a repeated token', { ...reading, authorization: `Bearer ${TOKEN} ${TOKEN}` }, guarded, 'ADMIN_TOKEN'],
    ['another site with the token', { ...overHttp, site: 'cross-site' }, guarded, 'ADMIN_ORIGIN'],
    [
      'a foreign Origin with the token',
      { ...overHttp, origin: 'http://evil.example' },
      guarded,
      'ADMIN_ORIGIN',
    ],
    ['no token', { ...reading, authorization: null }, guarded, 'ADMIN_TOKEN'],
    ['a wrong token', { ...reading, authorization: 'Bearer correct-horsf' }, guarded, 'ADMIN_TOKEN'],
    ['a longer token', { ...reading, authorization: `Bearer ${TOKEN}x` }, guarded, 'ADMIN_TOKEN'],
    ['another scheme', { ...reading, authorization: `Basic ${TOKEN}` }, guarded, 'ADMIN_TOKEN'],
    [
      'any token if only the wait token is set',
      reading,
      { ...guarded, token: null, waitToken: 'wait' },
      'ADMIN_TOKEN',
    ],
    ['a form of another site', { ...changing, origin: 'https://evil.example' }, guarded, 'ADMIN_ORIGIN'],
    ['an opaque origin', { ...changing, origin: 'null' }, guarded, 'ADMIN_ORIGIN'],
    [
      'another port of this machine',
      { ...changing, origin: 'http://localhost:3000' },
      guarded,
      'ADMIN_ORIGIN',
    ],
    ['a change on a read-only server', changing, { ...guarded, readOnly: true }, 'ADMIN_READ_ONLY'],
    [
      'a form',
      { ...changing, contentType: 'application/x-www-form-urlencoded' },
      guarded,
      'ADMIN_CONTENT_TYPE',
    ],
    ['text that looks like JSON', { ...changing, contentType: 'text/plain' }, guarded, 'ADMIN_CONTENT_TYPE'],
    ['no content type', { ...changing, contentType: null }, guarded, 'ADMIN_CONTENT_TYPE'],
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
    expect(refusalOf(caller, { ...guarded, token })).toBeNull();
  });
});

describe('the wait token', () => {
  const waiting = { ...reading, path: '/api/v1/pipelines/orders/wait', authorization: 'Bearer only-wait' };

  test.each([guarded, { ...guarded, token: null }])('permits waiting and nothing else, with %o', (base) => {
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
    expect(refusalOf({ ...waiting, authorization: null }, rules)?.code).toBe('ADMIN_TOKEN');
  });

  test('must differ from the admin token', () => {
    expect(() => {
      checkTokens({ admin: TOKEN, wait: TOKEN });
    }).toThrow('the same as the admin token');
  });
});
