import { setTimeout as sleep } from 'node:timers/promises';
import { startKafka } from '@strandline/servers';
import { testKafka, waitUntil, type TestKafka } from '@strandline/test-kit';
import type { Backlog } from '../databases/bench-database.js';
import { ConnectWorker } from '../peers/debezium/connect-worker.js';
import { outboxConnector } from '../peers/debezium/connector.js';
import { debeziumJars } from '../peers/debezium/jars.js';
import { startJob } from '../processes/start-job.js';
import { check } from '../readers/check.js';
import { ReadingRecord } from '../readers/reading-record.js';
import type { ReaderSettings } from '../readers/reading.js';
import { connectEffects } from '../real-work/effects-database.js';
import { EVENTS_PER_KEY } from '../real-work/lane.js';
import type { Figure } from '../report/figure.js';
import { grouped } from '../report/format.js';
import { ratios } from '../report/statistics.js';
import { readerOf, written, type Stage } from './stage.js';
import { steadyRate } from './steady.js';
import { inTurn } from './turns.js';

/** The backlog as a share of `--rows`. A rate needs some seconds after the warm-up, or one stall decides the round. */
const SHARE = 2.5;
const PARTITIONS = 12;
/** The broker stamps each record, so that one clock times every lane. */
const TOPIC_SETTINGS = { 'message.timestamp.type': 'LogAppendTime' };

interface Lane {
  readonly name: string;
  /** Publishes the backlog. Resolves with the milliseconds of any work after the last record that counts as well. */
  publish(settings: ReaderSettings, topic: string): Promise<number>;
  /** Events a second, from the first record to the last. */
  readonly rates: number[];
  /** The same without the warm-up. */
  readonly steadyRates: number[];
}

/** The relay with the generated config, beside Debezium on Kafka Connect: one backlog, one broker, `acks=all`. */
export async function relayKafka(stage: Stage): Promise<Figure[]> {
  const { database } = stage;
  // Maven Central does not have this Debezium's connector for MariaDB.
  const jars =
    database.name === 'mariadb'
      ? null
      : await debeziumJars((text) => {
          stage.progress(text);
        });
  stage.progress('relay: starting Kafka');
  await using server = await startKafka({ exclusive: true });
  await using kafka = await testKafka(server.brokers);
  await using worker = jars === null ? null : await ConnectWorker.start(jars.classPath, server.brokers);
  await using backlog = await relayBacklog(stage);
  const relay = ours(stage, kafka);
  const peer = worker === null ? null : debezium(`Debezium ${jars?.version ?? ''}`, worker, kafka);
  const lanes = peer === null ? [relay] : [relay, peer];
  await runRounds(stage, backlog, kafka, lanes, peer ?? relay);
  const figures = (title: string, kind: 'rates' | 'steadyRates'): Figure[] => {
    const own: Figure = { name: `${relay.name}, ${title}`, unit: 'events/s', rounds: relay[kind] };
    if (peer === null) return [own];
    return [
      own,
      { name: `  ${peer.name}`, unit: 'events/s', rounds: peer[kind] },
      { name: '  times Debezium', unit: 'ratio', rounds: ratios(relay[kind], peer[kind]) },
    ];
  };
  return [
    ...figures('steady', 'steadyRates'),
    ...figures(`all ${grouped(backlog.options.rows)} events`, 'rates'),
  ];
}

function relayBacklog(stage: Stage): Promise<Backlog> {
  const rows = Math.round(stage.rows * SHARE);
  const keys = Math.ceil(rows / EVENTS_PER_KEY);
  return written(stage, { name: 'relay', rows, keys, skew: 'own', perTransaction: 1, payload: 'json' });
}

/** An untimed pass of `warmUp` lets the JVMs of the broker and of Kafka Connect compile their code. */
async function runRounds(
  stage: Stage,
  backlog: Backlog,
  kafka: TestKafka,
  lanes: readonly Lane[],
  warmUp: Lane,
): Promise<void> {
  stage.progress('relay: warming up');
  const topic = await kafka.topic(PARTITIONS, TOPIC_SETTINGS);
  await backlog.withReader((reader) => warmUp.publish(readerOf(stage, backlog, reader), topic));
  for (let round = 0; round < stage.rounds; round += 1) {
    for (const lane of inTurn(lanes, round)) {
      stage.progress(`relay, round ${String(round + 1)}: ${lane.name}`);
      await measure(stage, backlog, kafka, lane);
    }
  }
}

/** Adds a round to the lane's rates. A consumer that is not ours reads the topic, and all of it is checked. */
async function measure(stage: Stage, backlog: Backlog, kafka: TestKafka, lane: Lane): Promise<void> {
  const topic = await kafka.topic(PARTITIONS, TOPIC_SETTINGS);
  const afterwards = await backlog.withReader((reader) =>
    lane.publish(readerOf(stage, backlog, reader), topic),
  );
  const records = await kafka.records(topic);
  const record = new ReadingRecord(readerOf(stage, backlog, topic));
  let [first, last] = [Infinity, -Infinity];
  for (const { key, value, timestamp } of records) {
    // Debezium prints MySQL's JSON without the spaces that `ordinalOf` expects.
    record.see(Number(key), (JSON.parse(value ?? '{}') as { n: number }).n);
    [first, last] = [Math.min(first, timestamp), Math.max(last, timestamp)];
  }
  check(`the topic of ${lane.name}`, record.reading(), backlog.rowsPerKey);
  lane.rates.push((records.length * 1_000) / (last - first + afterwards));
  const moments = records.map(({ timestamp }) => timestamp);
  lane.steadyRates.push(steadyRate(moments, afterwards));
}

function ours({ offsets }: Stage, { brokers }: TestKafka): Lane {
  return {
    name: '`relayKafka`',
    rates: [],
    steadyRates: [],
    async publish(settings, topic) {
      await using tables = connectEffects(settings.url);
      await tables.reset();
      const lane = { kind: 'relay', brokers, topic } as const;
      const reading = await startJob('realWork', { ...settings, offsets, lane }).result;
      return reading.stopping ?? NaN;
    },
  };
}

function debezium(name: string, worker: ConnectWorker, kafka: TestKafka): Lane {
  return {
    name,
    rates: [],
    steadyRates: [],
    async publish(settings, topic) {
      await worker.run(settings.reader, await outboxConnector(settings, topic, worker.folder), () =>
        untilPublished(kafka, topic, settings.rows),
      );
      return 0;
    },
  };
}

/** Fails if the topic does not grow for 30 seconds. */
async function untilPublished({ admin }: TestKafka, topic: string, rows: number): Promise<void> {
  const latest = Array.from({ length: PARTITIONS }, (_, partitionIndex) => ({
    partitionIndex,
    timestamp: -1n,
  }));
  let published = 0;
  const hasGrown = async (): Promise<boolean> => {
    const [found] = await admin.listOffsets({ topics: [{ name: topic, partitions: latest }] });
    const before = published;
    published = (found?.partitions ?? []).reduce((sum, { offset }) => sum + Number(offset), 0);
    await sleep(250);
    return published > before;
  };
  while (published < rows) await waitUntil('the topic grows', hasGrown, { deadlineMs: 30_000 });
}
