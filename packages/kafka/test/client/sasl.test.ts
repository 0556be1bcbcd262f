import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { Writer } from '@platformatic/kafka';
import { apiVersionsV3 } from '@platformatic/kafka/apis';
import { registerReloadable } from '@strandline/core';
import { expect, onTestFinished, test, vi } from 'vitest';
import { z } from 'zod';
import { clusterFields, type Secret } from '../../src/client/cluster-options.js';
import { Cluster } from '../../src/client/cluster.js';

const SASL_HANDSHAKE = 17;
const SASL_AUTHENTICATE = 36;

/** The responses of a broker that accepts any token containing "valid". */
function responseTo(request: Buffer): Writer {
  const response = Writer.create().appendInt32(request.readInt32BE(8));
  const api = request.readInt16BE(4);
  if (api === SASL_HANDSHAKE) return response.appendInt16(0).appendInt32(0);
  // ApiVersions, with an empty list.
  if (api !== SASL_AUTHENTICATE)
    return response.appendInt16(0).appendInt8(1).appendInt32(0).appendTaggedFields();
  const challenge = Buffer.from(request.includes('valid') ? '' : '{"status":"insufficient_scope"}');
  return response
    .appendTaggedFields()
    .appendInt16(0)
    .appendString(null)
    .appendBytes(challenge)
    .appendInt64(0n)
    .appendTaggedFields();
}

/** Returns a function that logs in on a new connection, and resolves with the error or null. */
async function loginWith(token: Secret, hangUpAt?: number): Promise<() => Promise<unknown>> {
  const server = createServer((socket) => {
    socket.on('error', () => undefined);
    socket.on('data', (request: Buffer) => {
      if (request.readInt16BE(4) === hangUpAt) socket.destroy();
      else socket.write(responseTo(request).prependLength().buffer);
    });
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const brokers = `127.0.0.1:${String((server.address() as AddressInfo).port)}`;
  const cluster = new Cluster(
    z.object(clusterFields).parse({ brokers, sasl: { mechanism: 'OAUTHBEARER', token } }),
  );
  return async () => {
    const outcome = await cluster.supports('any', [apiVersionsV3.api]).then(
      () => null,
      (error: unknown) => error,
    );
    cluster.close();
    return outcome;
  };
}

test('a token that is refused at the first login is a permanent error', async () => {
  const login = await loginWith(() => 'expired');
  expect(await login()).toMatchObject({ code: 'KAFKA_AUTHENTICATION', transient: false });
});

test('a token function that fails is called again', async () => {
  const login = await loginWith(
    vi.fn(() => Promise.resolve('valid')).mockRejectedValueOnce(new Error('503')),
  );
  expect(await login()).toMatchObject({ code: 'KAFKA_AUTHENTICATION', transient: true });
  expect(await login()).toBeNull();
});

test('a token file is read at each login, and may be updated late', async () => {
  const versions = ['valid 1', 'expired', 'valid 2'];
  registerReloadable('valid 1', () => versions.shift() ?? '');
  const login = await loginWith('valid 1');
  expect(await login()).toBeNull();
  expect(await login()).toMatchObject({ code: 'KAFKA_AUTHENTICATION', transient: true });
  expect(await login()).toBeNull();
});

test.each([SASL_HANDSHAKE, SASL_AUTHENTICATE])(
  'a connection lost during request %i is not an authentication failure',
  async (api) => {
    const login = await loginWith('valid', api);
    expect(await login()).toMatchObject({ code: 'KAFKA_UNREACHABLE', transient: true });
  },
);
