import path from 'node:path';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { kafkaBrokersVariable, startKafka, startKafkaCluster } from '../src/index.js';
import { environmentOf } from '../src/kafka/kafka-docker.js';
import { brokersIn, metadataRequest } from '../src/kafka/kafka-metadata.js';
import { kafkaProject, kafkaVersion } from '../src/kafka/kafka-pom.js';
import { copyJars, pomOf } from '../src/origins/maven-pom.js';
import { nodeSettings, propertiesText, replicationSettings } from '../src/kafka/kafka-settings.js';
import { kafkaId } from '../src/kafka/kafka-storage.js';
import { findJava, javaVersionIn } from '../src/tools/java.js';

afterEach(() => void vi.unstubAllEnvs());

describe('a file of properties', () => {
  test('has the later of two settings of a name', () => {
    expect(propertiesText({ a: '1', b: '2' }, { a: '3' })).toBe('a=3\nb=2\n');
  });

  test.each([
    ['a=b', String.raw`x=a\=b`],
    [' lead', String.raw`x=\ lead`],
    [String.raw`C:\data`, String.raw`x=C\:\\data`],
    ['#!', String.raw`x=\#\!`],
    ['one\ntwo', String.raw`x=one\u000atwo`],
    ['ü', String.raw`x=\u00fc`],
  ])('keeps %j', (value, line) => {
    expect(propertiesText({ x: value })).toBe(`${line}\n`);
  });

  test('has who a node is, and whom it votes with', () => {
    const cluster = [1, 2, 3].map((id) => ({ id, port: 100 + id, controllerPort: 200 + id }));
    expect(nodeSettings({ id: 2, port: 102, controllerPort: 202 }, cluster, '/data')).toMatchObject({
      'node.id': '2',
      'controller.quorum.voters': '1@127.0.0.1:201,2@127.0.0.1:202,3@127.0.0.1:203',
      listeners: 'PLAINTEXT://127.0.0.1:102,CONTROLLER://127.0.0.1:202',
      'log.dirs': '/data',
    });
  });

  test.each([
    [1, '1', '1'],
    [3, '3', '2'],
  ])('has as many copies as there are brokers, and a majority in sync: %i', (brokers, copies, inSync) => {
    const settings = replicationSettings(brokers);
    expect(settings['offsets.topic.replication.factor']).toBe(copies);
    expect(settings['default.replication.factor']).toBe(copies);
    expect(settings['min.insync.replicas']).toBe(inSync);
  });
});

test('variables of the image are named by its rule', () => {
  expect(environmentOf({ 'node.id': '1', 'a_b.c-d': 'x' }, { 'node.id': '2' })).toEqual({
    KAFKA_NODE_ID: '2',
    KAFKA_A__B_C___D: 'x',
  });
});

test('Maven is told what to get, and to leave its own folder alone', () => {
  expect(pomOf(kafkaProject)).toContain(
    `<artifactId>kafka_2.13</artifactId><version>${kafkaVersion}</version>`,
  );
  const { file, args } = copyJars('/bin/mvn', { pom: '/c/pom.xml', repository: '/c/repo', jars: '/c/jars' });
  expect(file).toBe('/bin/mvn');
  expect(args).toEqual(
    expect.arrayContaining(['-Dmaven.repo.local=/c/repo', '-DoutputDirectory=/c/jars', '--batch-mode']),
  );
  expect(args.at(-1)).toMatch(/:maven-dependency-plugin:\d+\.\d+\.\d+:copy-dependencies$/);
  expect(
    [pomOf(kafkaProject), ...args].join(' ').replace('http://maven.apache.org/POM/4.0.0', ''),
  ).not.toMatch(/https?:/);
});

test('ids are of 22 letters, and no option', () => {
  for (let drawn = 0; drawn < 1_000; drawn += 1) expect(kafkaId()).toMatch(/^[A-Za-z0-9_][A-Za-z0-9_-]{21}$/);
});

describe('the brokers of a cluster', () => {
  test('are asked for in one request', () => {
    const request = metadataRequest();
    expect(request.readInt32BE(0)).toBe(request.length - 4);
    expect([request.readInt16BE(4), request.readInt16BE(6)]).toEqual([3, 1]);
  });

  test('are those of the answer, by their ids', () => {
    const text = (value: string): Buffer => Buffer.concat([int16(value.length), Buffer.from(value)]);
    const broker = (id: number, port: number, rack: Buffer): Buffer =>
      Buffer.concat([int32(id), text('127.0.0.1'), int32(port), rack]);
    const answer = Buffer.concat([
      int32(2),
      broker(2, 9, text('r')),
      broker(1, 8, int16(-1)),
      int32(1),
      int32(0),
    ]);
    expect(brokersIn(answer)).toEqual([
      { id: 1, host: '127.0.0.1', port: 8 },
      { id: 2, host: '127.0.0.1', port: 9 },
    ]);
  });
});

describe('a Java', () => {
  test.each([
    ['openjdk 17.0.15 2025-04-15\nOpenJDK Runtime Environment', '17.0.15'],
    ['java 21 2023-09-19 LTS', '21'],
    ['openjdk 25-ea 2025-09-16', '25-ea'],
    ['NOTE: Picked up JDK_JAVA_OPTIONS: -Dx\nopenjdk 21.0.2 2024-01-16', '21.0.2'],
    ['Unrecognized option: --version', undefined],
  ])('says its version: %j', (said, version) => {
    expect(javaVersionIn(said)).toBe(version);
  });

  test('is the one that JAVA_HOME names, and no other in its place', async () => {
    vi.stubEnv('JAVA_HOME', '/nowhere');
    await expect(findJava(17)).rejects.toThrow(
      `${path.join('/nowhere', 'bin', 'java')} does not say its version`,
    );
    const cluster = startKafkaCluster();
    await expect(cluster).rejects.toMatchObject({ code: 'SERVER_UNAVAILABLE' });
    await expect(cluster).rejects.toThrow(/nowhere.*\nInstall Java 17 or newer and Maven/);
  });
});

test('brokers that the environment names are used, or it is said why not', async () => {
  vi.stubEnv(kafkaBrokersVariable, '127.0.0.1:1');
  await expect(startKafka()).rejects.toThrow(
    /STRANDLINE_TEST_KAFKA_BROKERS names can't be used: .*ECONNREFUSED/,
  );
  vi.stubEnv(kafkaBrokersVariable, 'no address');
  await expect(startKafka()).rejects.toMatchObject({ code: 'SERVER_UNAVAILABLE' });
});

function int16(value: number): Buffer {
  const bytes = Buffer.alloc(2);
  bytes.writeInt16BE(value);
  return bytes;
}

function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value);
  return bytes;
}
