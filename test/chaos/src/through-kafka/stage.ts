import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { startKafkaCluster, type KafkaCluster } from '@strandline/servers';
import {
  FileHistory,
  kafkaPart,
  PipelineProcess,
  waitUntil,
  type CommittedLog,
  type KafkaPart,
  type PipelineProcessOptions,
} from '@strandline/test-kit';
import { Crew } from '../crew.js';
import type { ChaosDatabase } from '../databases/chaos-database.js';
import { startDatabase } from '../databases/start.js';
import { RedisPlace } from '../offsets/redis-place.js';
import type { Timeline } from '../timeline.js';
import { CONSUMERS, PARTITIONS, RELAYS, type KafkaPlan } from './setup.js';
import type { KafkaWorld } from './world.js';

/** So short that a run of a minute sees them pass. */
const PATIENCE = { connectTimeout: 2_000, silenceTimeout: 3_000, reconnect: { maxDelay: 500 } };
/** As long as the brokers' of `startKafkaCluster`. */
const SESSION = 6_000;

interface Parts {
  readonly plan: KafkaPlan;
  readonly timeline: Timeline;
  readonly database: ChaosDatabase;
  readonly cluster: KafkaCluster;
  readonly redis: RedisPlace;
  readonly part: KafkaPart;
  readonly topic: string;
  readonly directory: string;
  readonly committed: CommittedLog;
}

/** Database, relays, brokers and consumers of a run. */
export class KafkaStage implements KafkaWorld, AsyncDisposable {
  readonly #parts: Parts;
  readonly #opened: readonly AsyncDisposable[];
  /** Of the consumers' handlers. */
  readonly history: FileHistory;
  readonly #relayed: FileHistory;
  readonly relays: Crew;
  readonly consumers: Crew;
  readonly behaviour: KafkaPlan['behaviour'];

  static async open(plan: KafkaPlan, timeline: Timeline): Promise<KafkaStage> {
    const opened: AsyncDisposable[] = [];
    const keep = <T extends AsyncDisposable>(one: T): T => {
      opened.unshift(one);
      return one;
    };
    try {
      const [database, cluster, redis] = await Promise.all([
        startDatabase(plan.database).then(keep),
        startKafkaCluster().then(keep),
        RedisPlace.start().then(keep),
      ]);
      const { part, client } = kafkaPart(cluster.brokers);
      keep({ [Symbol.asyncDispose]: () => client.close() });
      const topic = await part.topic(PARTITIONS);
      const committed = await database.outbox.committedLog();
      const directory = await mkdtemp(path.join(tmpdir(), 'strandline-chaos-'));
      keep({ [Symbol.asyncDispose]: () => rm(directory, { recursive: true }) });
      const parts = { plan, timeline, database, cluster, redis, part, topic, directory, committed };
      await found(parts);
      return new KafkaStage(parts, opened);
    } catch (error) {
      for (const one of opened) await one[Symbol.asyncDispose]();
      throw error;
    }
  }

  private constructor(parts: Parts, opened: readonly AsyncDisposable[]) {
    const { timeline, directory } = parts;
    this.#parts = parts;
    this.#opened = opened;
    this.behaviour = parts.plan.behaviour;
    this.history = new FileHistory(path.join(directory, 'history.jsonl'));
    this.#relayed = new FileHistory(path.join(directory, 'relayed.jsonl'));
    this.relays = new Crew({
      history: this.#relayed,
      timeline,
      seats: RELAYS,
      options: (_seat, life) => relayOptions(parts, life + FOUNDERS),
    });
    this.consumers = new Crew({
      history: this.history,
      timeline,
      seats: CONSUMERS,
      // So that the lives of all processes have numbers of their own.
      options: (_seat, life) => consumerOptions(parts, life + FIRST_CONSUMER),
    });
  }

  get database(): ChaosDatabase {
    return this.#parts.database;
  }

  get cluster(): KafkaCluster {
    return this.#parts.cluster;
  }

  get redis(): RedisPlace {
    return this.#parts.redis;
  }

  get kafka(): KafkaPart {
    return this.#parts.part;
  }

  get topic(): string {
    return this.#parts.topic;
  }

  get committed(): CommittedLog {
    return this.#parts.committed;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.consumers[Symbol.asyncDispose](), this.relays[Symbol.asyncDispose]()]);
    this.history[Symbol.dispose]();
    this.#relayed[Symbol.dispose]();
    for (const one of this.#opened) await one[Symbol.asyncDispose]();
  }
}

/** Lives before those of the relays' crew. */
const FOUNDERS = 1;
const FIRST_CONSUMER = 1_000;

/** The first start, with which the relay gets its offset: from then on what commits is published. */
async function found(parts: Parts): Promise<void> {
  await using founder = new PipelineProcess(relayOptions(parts, FOUNDERS));
  await founder.started;
  await waitUntil('the relay has its first offset', () => parts.redis.look(RELAY));
  const exit = await founder.stop();
  if (exit.code !== 0) throw new Error(`The first start failed: ${JSON.stringify(exit)}\n${founder.log}`);
}

const RELAY = 'relay';
const CONSUMER = 'consumer';

function relayOptions(
  { database, cluster, redis, topic, directory }: Parts,
  run: number,
): PipelineProcessOptions {
  return {
    name: RELAY,
    source: database.outbox.sourceChoice(PATIENCE),
    offsets: redis.directChoice(),
    tuning: { retry: { initialDelay: 20, maxDelay: 300, attempts: 1_000_000 } },
    relay: { brokers: [...cluster.brokers], topic, requestTimeout: 3_000 },
    history: path.join(directory, 'relayed.jsonl'),
    run,
  };
}

function consumerOptions(
  { plan, database, cluster, redis, topic, directory }: Parts,
  run: number,
): PipelineProcessOptions {
  const brokers = [...cluster.brokers];
  const record = { payloadFormat: 'text' } as const;
  return {
    name: CONSUMER,
    source: {
      kafka: {
        brokers,
        topic,
        record,
        sessionTimeout: SESSION,
        requestTimeout: 3_000,
        connectTimeout: 1_000,
      },
    },
    offsets: redis.directChoice(),
    tuning: { retry: { initialDelay: 20, maxDelay: 300 } },
    letters: database.store,
    behaviour: plan.behaviour,
    history: path.join(directory, 'history.jsonl'),
    run,
    terms: true,
  };
}
