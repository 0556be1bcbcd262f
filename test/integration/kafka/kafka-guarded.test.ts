import { execFile } from 'node:child_process';
import { pbkdf2Sync, randomBytes } from 'node:crypto';
import { chmod, mkdtemp, rm } from 'node:fs/promises';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { TLSSocket } from 'node:tls';
import { promisify } from 'node:util';
import { Connection } from '@platformatic/kafka';
import { alterUserScramCredentialsV0 } from '@platformatic/kafka/apis';
import type { ClusterOptions } from '../../../packages/kafka/src/client/cluster-options.js';
import { freePort, startKafka, type KafkaServer, type KafkaSettings } from '@strandline/servers';
import {
  createOutbox,
  insertRows,
  testDatabase,
  testKafka,
  waitUntil,
  type TestKafka,
} from '@strandline/test-kit';
import { deadLetters, definePipeline, kafka, memoryOffsets, postgres, relayKafka } from 'strandline';
import { beforeAll, describe, expect, it, vi } from 'vitest';

const run = promisify(execFile);
const STORE_PASSWORD = 'changeit';
const USER = 'strandline';
const PASSWORD = 'right horse';
/** Milliseconds after which a client must have said anew who it is. */
const SESSION = 1_500;
const SCRAM_SHA_512 = 2;
const ITERATIONS = 4_096;

/** A broker as companies run them: clients come by TLS, say who they are, and say so again and again. */
class GuardedKafka implements AsyncDisposable {
  static async start(): Promise<GuardedKafka> {
    const folder = await mkdtemp(path.join(tmpdir(), 'strandline-kafka-'));
    await chmod(folder, 0o755); // the broker may run under another uid
    const keystore = path.join(folder, 'keys.p12');
    const store = ['-keystore', keystore, '-storepass', STORE_PASSWORD, '-alias', 'broker'];
    const keytool = process.env['JAVA_HOME'] ? path.join(process.env['JAVA_HOME'], 'bin/keytool') : 'keytool';
    const certificate = ['-dname', 'CN=localhost', '-ext', 'san=ip:127.0.0.1', '-validity', '30'];
    await run(keytool, ['-genkeypair', '-keyalg', 'EC', '-storetype', 'PKCS12', ...store, ...certificate]);
    const { stdout: authority } = await run(keytool, ['-exportcert', '-rfc', ...store]);
    const port = await freePort();
    const server = await startKafka({ origin: 'local', settings: settingsOf(port, keystore) });
    const part = await testKafka(server.brokers);
    const guarded = new GuardedKafka(folder, server, part, authority, `127.0.0.1:${String(port)}`);
    await guarded.#admit();
    return guarded;
  }

  private constructor(
    readonly folder: string,
    readonly server: KafkaServer,
    /** By the door for tests, where nobody is asked. */
    readonly part: TestKafka,
    readonly authority: string,
    readonly address: string,
  ) {}

  options(password = PASSWORD): ClusterOptions {
    return {
      brokers: this.address,
      tls: { ca: this.authority },
      sasl: { mechanism: 'SCRAM-SHA-512', username: USER, password: () => password },
      requestTimeout: 5_000,
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.part[Symbol.asyncDispose]();
    await this.server[Symbol.asyncDispose]();
    await rm(this.folder, { recursive: true });
  }

  /** Brokers keep what a password becomes, not the password. */
  async #admit(): Promise<void> {
    const salt = randomBytes(16);
    const saltedPassword = pbkdf2Sync(PASSWORD, salt, ITERATIONS, 64, 'sha512');
    const user = { name: USER, mechanism: SCRAM_SHA_512, iterations: ITERATIONS, salt, saltedPassword };
    const connection = new Connection('test');
    const [host, port] = String(this.part.brokers[0]).split(':');
    await connection.connect(String(host), Number(port));
    await alterUserScramCredentialsV0.api.async(connection, [], [user]);
    await connection.close();
  }
}

function settingsOf(port: number, keystore: string): KafkaSettings {
  const secured = 'listener.name.guarded';
  const module = 'org.apache.kafka.common.security.scram.ScramLoginModule required;';
  return {
    listeners: `GUARDED://127.0.0.1:${String(port)}`,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,GUARDED:SASL_SSL',
    [`${secured}.ssl.keystore.location`]: keystore,
    [`${secured}.ssl.keystore.type`]: 'PKCS12',
    [`${secured}.ssl.keystore.password`]: STORE_PASSWORD,
    [`${secured}.sasl.enabled.mechanisms`]: 'SCRAM-SHA-512',
    [`${secured}.scram-sha-512.sasl.jaas.config`]: module,
    [`${secured}.connections.max.reauth.ms`]: String(SESSION),
  };
}

/** Counts the TLS connections that this process opens from now on. Those of the SQL store are in plain text. */
function countConnections(): () => number {
  const connect = vi.spyOn(Socket.prototype, 'connect');
  return () => connect.mock.contexts.filter((socket) => socket instanceof TLSSocket).length;
}

// Such a broker is always of this machine's Java, as a cluster is.
describe('brokers that ask who comes, by TLS and a password', () => {
  let guarded: GuardedKafka;

  beforeAll(async () => {
    guarded = await GuardedKafka.start();
    return () => guarded[Symbol.asyncDispose]();
  });

  it('are written to and read over many of their sessions, on the same connections', async () => {
    await using db = await testDatabase();
    const topic = await guarded.part.topic(2);
    const { outbox, ...source } = await createOutbox(db);
    await using relay = definePipeline({
      name: 'relay',
      source: postgres({ ...source, outbox: { ...outbox, payloadFormat: 'json' } }),
      offsets: memoryOffsets(),
      handle: relayKafka({ ...guarded.options(), topic }),
    });
    const seen: Record<string, number[]> = {};
    await using reader = definePipeline({
      name: 'reader',
      source: kafka({ ...guarded.options(), topic, group: guarded.part.group(), start: 'earliest' }),
      offsets: memoryOffsets(),
      deadLetters: deadLetters({ postgres: { url: db.url } }),
      handle: ({ key, payload }) => {
        (seen[key] ??= []).push((payload as { n: number }).n);
      },
    });
    const connections = countConnections();
    await Promise.all([relay.start(), reader.start()]);
    const write = async (n: number): Promise<void> => {
      await insertRows(
        db.pool,
        ['a', 'b', 'c'].map((key) => ({ key, payload: JSON.stringify({ n }) })),
      );
      await waitUntil('it has come', () => ['a', 'b', 'c'].every((key) => seen[key]?.at(-1) === n));
    };
    let last = 0;
    const writeFor = async (sessions: number): Promise<void> => {
      const until = Date.now() + sessions * SESSION;
      while (Date.now() < until) await write((last += 1));
    };
    await writeFor(1);
    const before = connections();
    expect(before).toBeGreaterThan(0);
    await writeFor(4);
    expect(connections()).toBeLessThanOrEqual(before);
    const all = Array.from({ length: last }, (_, index) => index + 1);
    expect(seen).toEqual({ a: all, b: all, c: all });
  });

  it('say no to a wrong password, which ends the start with its name and without the password', async () => {
    await using db = await testDatabase();
    const topic = await guarded.part.topic(1);
    await using reader = definePipeline({
      name: 'reader',
      source: kafka({ ...guarded.options('wrong horse'), topic }),
      offsets: memoryOffsets(),
      deadLetters: deadLetters({ postgres: { url: db.url } }),
      handle: () => undefined,
    });
    const failure = await reader.start().then(
      () => null,
      (error: unknown) => error as Error & { code: string },
    );
    expect(failure).toMatchObject({ code: 'KAFKA_AUTHENTICATION' });
    expect(String(failure?.stack)).not.toContain('wrong horse');
  });
});
