import { PermanentError, type OutboxEvent } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import { itemOf } from '../../src/webhook/batches.js';
import type { WebhookOptions } from '../../src/webhook/index.js';
import { messageOf, type Message } from '../../src/webhook/message.js';
import { validate, validateBatch } from '../../src/webhook/options.js';
import { context, event } from './fixtures.js';

const base = { url: 'https://hooks.example.com/', secret: null };

const withHeaders = (headersText: string): OutboxEvent =>
  event({ headersText, headers: JSON.parse(headersText) as Record<string, unknown> });

function messageFor(given: OutboxEvent, options: Partial<WebhookOptions>): Message {
  return messageOf(given, new URL(base.url), validate({ ...base, ...options }), context());
}

function thrownBy(work: () => unknown): unknown {
  try {
    return work();
  } catch (error) {
    return error;
  }
}

describe('forward', () => {
  const tenant = { forward: { headers: ['tenant'] } };

  it('sends the listed headers and columns as HTTP headers and in the signed body, and no others', () => {
    const given = event({
      headersText: '{"tenant":"acme","token":"t"}',
      columns: { region_id: '7', note: null },
    });
    const forward = {
      headers: ['tenant', 'absent', 'constructor'],
      columns: { region_id: 'X-Region', note: 'x-note' },
    };
    const { headers, body } = messageFor(given, { forward });
    const { 'content-type': _type, 'idempotency-key': _key, ...forwarded } = headers;
    expect(forwarded).toEqual({ tenant: 'acme', 'x-region': '7' });
    const envelope = JSON.parse(body.toString()) as Record<string, unknown>;
    expect([envelope['headers'], envelope['columns']]).toEqual([{ tenant: 'acme' }, { region_id: '7' }]);
  });

  it('changes nothing by default', () => {
    const { headers, body } = messageFor(withHeaders('{"tenant":"acme"}'), {});
    expect(JSON.stringify(headers) + body.toString()).not.toMatch(/acme|"headers"|"columns"/);
  });

  it("works with body: 'payload'", () => {
    const { headers, body } = messageFor(withHeaders('{"tenant":"acme"}'), { ...tenant, body: 'payload' });
    expect([headers['tenant'], body.toString()]).toEqual(['acme', '{"cents":1}']);
  });

  it('puts the values of a batch into each envelope, under any name', () => {
    const options = validateBatch({ ...base, forward: { headers: ['tenant id'] } });
    const { envelope } = itemOf(withHeaders('{"tenant id":"acme"}'), options, context());
    expect(JSON.parse(envelope)).toMatchObject({ headers: { 'tenant id': 'acme' } });
  });

  it.each([
    ['9007199254740993', '9007199254740993'],
    ['true', 'true'],
    ['{"a": [1]}', '{"a":[1]}'],
    ['"a@b.c/d"', 'a@b.c/d'],
    ['"a\\r\\nx-admin: 1"', 'a%0D%0Ax-admin:%201'],
    ['"100% ü"', '100%25%20%C3%BC'],
  ])('sends the value %s as %s', (json, sent) => {
    expect(messageFor(withHeaders(`{"tenant":${json}}`), tenant).headers['tenant']).toBe(sent);
  });

  it('fails an event whose headers are unreadable or too large, without quoting them', () => {
    const unreadable = Object.defineProperty(event(), 'headers', {
      get: (): unknown => JSON.parse('secret'),
    });
    for (const given of [unreadable, withHeaders(`{"tenant":"${'secret'.repeat(400)}"}`)]) {
      const error = thrownBy(() => messageFor(given, tenant));
      expect(error).toBeInstanceOf(PermanentError);
      expect(error).toMatchObject({ code: 'WEBHOOK_FORWARD' });
      expect(String(error)).not.toContain('secret');
    }
  });

  it('names outbox.columns when a column is not mapped', () => {
    const error = thrownBy(() => messageFor(event(), { forward: { columns: ['region'] } }));
    expect(error).toMatchObject({ code: 'WEBHOOK_FORWARD', transient: true });
    expect(String(error)).toContain('outbox.columns');
  });

  it.each<object>([
    { forward: { headers: 'tenant' } },
    { forward: { header: ['tenant'] } },
    { forward: { headers: ['a b'] } },
    { forward: { headers: ['Host'] } },
    { forward: { headers: { tenant: 'webhook-signature' } } },
    { forward: { columns: ['content-type'] } },
    { forward: { headers: ['tenant'], columns: ['Tenant'] } },
    { forward: { headers: ['authorization'] }, headers: { Authorization: 'Bearer x' } },
  ])('refuses %j', (options) => {
    expect(() => validate({ ...base, ...options })).toThrow(
      expect.objectContaining({ code: 'WEBHOOK_CONFIG' }),
    );
  });
});

it('durations and sizes may have units', () => {
  const options = { timeout: '5s', connectTimeout: '1s', maxRetryAfter: '2m', maxBytes: '2KB' } as const;
  const expected = { timeout: 5_000, connectTimeout: 1_000, maxRetryAfter: 120_000, maxBytes: 2_048 };
  expect(validateBatch({ ...base, ...options })).toMatchObject(expected);
});
