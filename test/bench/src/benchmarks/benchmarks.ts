import {
  batchInboxPart,
  batchMemoryPart,
  delayPart,
  inboxPart,
  queuesPart,
  releaseFewKeysPart,
  releaseManyKeysPart,
  webhookPart,
} from '../real-work/parts.js';
import { DRAINS, HANDLERS, KEYS } from '../workloads/workloads.js';
import type { Benchmark } from './benchmark.js';
import { draining } from './drain.js';
import { failingKeys } from './failing-keys.js';
import { failover } from './failover.js';
import { historyKey } from './history-key.js';
import { history } from './history.js';
import { isolation } from './isolation.js';
import { keyLists } from './key-lists.js';
import { latency } from './latency.js';
import { lifecycle } from './lifecycle.js';
import { memory } from './memory.js';
import { observed } from './observed.js';
import { outage } from './outage.js';
import { overflow } from './overflow.js';
import { peers } from './peers.js';
import { promises } from './promises.js';
import { recovery } from './recovery.js';
import { relayKafka } from './relay-kafka.js';
import { releaseKeys } from './release-keys.js';
import { release } from './release.js';
import { tables } from './tables.js';
import { threads } from './threads.js';
import { verify } from './verify.js';

/** All that a run does, in this order. */
export const BENCHMARKS = {
  'batch-inbox': {
    about: 'exactly-once batches beside bulk SQL, and with 0.1% poison events, with fsync on',
    minutes: 5,
    run: batchInboxPart,
  },
  inbox: {
    about: 'one transaction for each event beside a bare loop, with fsync on',
    minutes: 2,
    run: inboxPart,
  },
  webhook: {
    about: 'batched webhooks beside one request for each event',
    minutes: 2,
    run: webhookPart,
  },
  delay: {
    about: 'batchInbox and inbox with 2 ms of network delay to the database',
    minutes: 3,
    run: delayPart,
  },
  queues: {
    about: 'graphile-worker and pg-boss with the same SQL effect in batches (Postgres)',
    minutes: 3,
    run: queuesPart,
  },
  'batch-memory': {
    about: 'the peak memory of exactly-once batches at ten times the backlog',
    minutes: 1,
    run: batchMemoryPart,
  },
  drain: {
    about: 'a backlog, by the size of transactions and payloads, beside the bare library and the server',
    minutes: 4,
    run: draining('drain', DRAINS),
  },
  keys: {
    about: 'a backlog of 1, 100, 5,000 and 1,000,000 keys, and of unequal ones',
    minutes: 2,
    run: draining('keys', KEYS),
  },
  tables: {
    about: 'a backlog in 500 tables, beside the same rows in one',
    minutes: 2,
    run: tables,
  },
  handlers: {
    about: 'a backlog whose handlers take 1 and 10 ms, beside the waits alone',
    minutes: 1,
    run: draining('handlers', HANDLERS),
  },
  latency: {
    about: 'commit to handler at 500 and 5,000 rows/s, and the highest rate with p99 below 50 ms',
    minutes: 3,
    run: latency,
  },
  isolation: {
    about: 'what a stuck key, 1,000 keys in backoff and 10 parked keys cost the others',
    minutes: 2,
    run: isolation,
  },
  overflow: {
    about: 'what a stuck key costs the others when its 50,000 events overflow to the dead-letter table',
    minutes: 8,
    run: overflow,
  },
  observed: {
    about: 'what metrics and traces of 1 % cost',
    minutes: 2,
    run: observed,
  },
  threads: {
    about: 'handlers of 200 µs of hashing in 1 and 2 threads, and what it costs an event to cross to one',
    minutes: 6,
    run: threads,
  },
  memory: {
    about: 'the resident set over a long backlog, one large transaction, and many live keys',
    minutes: 3,
    run: memory,
  },
  recovery: {
    about: 'SIGKILL under live load and at full rate: the time until work goes on, and duplicates',
    minutes: 1,
    run: recovery,
  },
  failover: {
    about: 'the time until delivery resumes after a failover, a lost slot or binlog, or a flushed Redis',
    minutes: 8,
    run: failover,
  },
  outage: {
    about: 'a webhook that is down for five minutes: calls, log, and the time until delivery resumes',
    minutes: 6,
    run: outage,
  },
  'failing-keys': {
    about: 'the time until healthy keys are delivered behind 10,000 failing keys',
    minutes: 3,
    run: failingKeys,
  },
  lifecycle: {
    about: 'the time of takeovers and stops, and of live delivery during a replay',
    minutes: 2,
    run: lifecycle,
  },
  'key-lists': {
    about: "the response time of the console's key list with 100,000 live keys",
    minutes: 1,
    run: keyLists,
  },
  release: {
    about: 'one key, parked with many followers and released',
    minutes: 1,
    run: release,
  },
  'release-keys': {
    about: '100,000 keys of one event, parked and released',
    minutes: 15,
    run: releaseKeys,
  },
  'release-few-keys': {
    about:
      '100,000 dead letters of 100 keys, released in batches beside the same events from the log, with fsync on',
    minutes: 6,
    run: releaseFewKeysPart,
  },
  'release-many-keys': {
    about: 'the same with 25,000 keys',
    minutes: 10,
    run: releaseManyKeysPart,
  },
  verify: {
    about: 'the time and memory of verify with 1,000,000 and 10,000,000 events (Postgres, fsync on)',
    minutes: 8,
    run: verify,
  },
  history: {
    about: 'what the event history costs a drain and a webhook, and its size, with fsync on',
    minutes: 3,
    run: history,
  },
  'history-key': {
    about: 'the time to replay one key among 1,000,000 and 10,000,000 recorded events (Postgres)',
    minutes: 2,
    run: historyKey,
  },
  'relay-kafka': {
    about: 'a backlog that is published to Kafka, beside a handler that does nothing (needs Kafka)',
    minutes: 6,
    run: relayKafka,
  },
  peers: {
    about: 'the same backlog by what one could have taken instead (Postgres)',
    minutes: 8,
    run: peers,
  },
  promises: {
    about:
      'order and completeness of each of them: killed in a backlog, late commits under live load (Postgres)',
    minutes: 8,
    run: promises,
  },
} as const satisfies Record<string, Benchmark>;

export type BenchmarkName = keyof typeof BENCHMARKS;

export const BENCHMARK_NAMES = Object.keys(BENCHMARKS) as readonly BenchmarkName[];
