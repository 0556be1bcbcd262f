import { groupsPart } from '../groups/part.js';
import { historySearchPart } from '../history-search/part.js';
import { ormInboxPart } from '../orm-inbox/part.js';
import { projectionsPart } from '../projections/part.js';
import { batchMemoryPart, generatedPart, headlinePart } from '../real-work/parts.js';
import type { Benchmark } from './benchmark.js';
import { databaseLoad } from './database-load.js';
import { historySize } from './history-size.js';
import { latency } from './latency.js';
import { recovery } from './recovery.js';
import { relayPart } from './relay-brokers.js';
import { relayKafka } from './relay-kafka.js';
import { repair } from './repair.js';
import { takeover } from './takeover.js';

const PARTS = {
  'orm-inbox': {
    about: 'Prisma and Drizzle with and without shared transactions, beside a SKIP LOCKED worker',
    commits: 'durable',
    rounds: 3,
    seconds: 2_400,
    run: ormInboxPart,
  },
  generated: {
    about: 'exactly-once batches with the generated config, and its first start',
    commits: 'durable',
    rounds: 3,
    run: generatedPart,
  },
  'database-load': {
    about: 'writes, connections and slots at 10 events a second and while idle',
    commits: 'durable',
    isUntimed: true,
    run: databaseLoad,
  },
  'history-size': {
    about: 'writes, connections and stored bytes for a backlog',
    commits: 'durable',
    run: historySize,
  },
  headline: {
    about: 'the generated config with four handlers, beside pg-boss and graphile-worker',
    commits: 'durable',
    rounds: 3,
    seconds: 1_800,
    run: headlinePart,
  },
  'relay-kafka': {
    about: 'the Kafka relay with the generated config, beside Debezium',
    commits: 'durable',
    rounds: 3,
    seconds: 1_200,
    run: relayKafka,
  },
  'relay-nats': {
    about: 'the NATS relay with the generated config, beside its bare client',
    commits: 'durable',
    rounds: 2,
    run: relayPart('NatsBroker', 0.15),
  },
  'relay-rabbitmq': {
    about: 'the RabbitMQ relay with the generated config, beside its bare client',
    commits: 'durable',
    rounds: 2,
    run: relayPart('RabbitmqBroker', 0.1),
  },
  'relay-sqs': {
    about: 'the SQS relay with the generated config, beside its bare client',
    commits: 'durable',
    rounds: 2,
    run: relayPart('SqsBroker', 0.015),
  },
  'relay-pubsub': {
    about: 'the Pub/Sub relay with the generated config, beside its bare client',
    commits: 'durable',
    rounds: 2,
    run: relayPart('PubsubBroker', 0.015),
  },
  'batch-memory': {
    about: 'exactly-once batches at ten times the backlog, with and without a heap limit',
    rounds: 1,
    commits: 'durable',
    run: batchMemoryPart,
  },
  projections: {
    about: 'the latency of waitFor, and delivery beside 1,000 waiters and a replay of many keys',
    commits: 'durable',
    rounds: 3,
    seconds: 540,
    run: projectionsPart,
  },
  groups: {
    about:
      "the waits of ten tenants behind another's burst and beside twenty that hang, and the rate with 10,000 groups",
    commits: 'durable',
    rounds: 3,
    seconds: 900,
    run: groupsPart,
  },
  latency: {
    about: 'commit to handler at 500 events a second',
    commits: 'fast',
    run: latency,
  },
  recovery: {
    about: 'the time until delivery resumes after SIGKILL, and the duplicates',
    commits: 'fast',
    rounds: 3,
    seconds: 900,
    run: recovery,
  },
  repair: {
    about: 'verify, and the time until delivery resumes after a lost log, at fifty times the rows',
    commits: 'fast',
    rounds: 3,
    seconds: 3_600,
    run: repair,
  },
  'history-search': {
    about: 'searches in a history of fifty times the rows, and the time of verify and pruning',
    commits: 'fast',
    rounds: 3,
    seconds: 3_600,
    run: historySearchPart,
  },
  takeover: {
    about: 'the time until a standby delivers',
    commits: 'fast',
    run: takeover,
  },
} as const;

export type BenchmarkName = keyof typeof PARTS;

/** The parts, in the order in which they run. */
export const BENCHMARKS: Readonly<Record<BenchmarkName, Benchmark>> = PARTS;

export const BENCHMARK_NAMES = Object.keys(PARTS) as readonly BenchmarkName[];
