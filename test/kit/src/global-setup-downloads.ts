import {
  binlogTool,
  bubblewrap,
  chromium,
  mysqlServersOfRun,
  prepareElasticmq,
  prepareGalera,
  prepareHaproxy,
  prepareKafka,
  prepareKafkaCluster,
  prepareMoto,
  prepareMysqlServer,
  prepareNats,
  preparePatroni,
  preparePostgres,
  prepareRabbitmq,
  prepareRedis,
  promtool,
} from '@strandline/servers';
import path from 'node:path';
import type { TestProject } from 'vitest/node';
import { ormPackages, ormReleases } from './orm-packages.js';

/** Whether the run's filter by name keeps a test of this name. */
type Keeps = (name: string) => boolean;

/** Downloads, by the names of the test files that need them. */
const downloads: readonly (readonly [files: RegExp, start: (keeps: Keeps) => Promise<unknown>[]])[] = [
  [/./, () => [prepareMysqlServer('mysql')]],
  // `npm test` keeps neither name. The CI suites keep the first, for the upgrade fixtures.
  [/./, (keeps) => (keeps('tables in mariadb') || keeps('mariadb') ? [prepareMysqlServer('mariadb')] : [])],
  [/mysql-(versions|values)|(source|log-reader)-mysql/, () => mysqlServersOfRun().map(prepareMysqlServer)],
  [/postgres-versions-continuity/, () => ['13', '14', '17'].map(preparePostgres)],
  [/postgres-versions-exceptions/, () => [preparePostgres('19')]],
  [/^newest/, () => [preparePostgres('19'), prepareRedis('redis:8'), prepareRedis('valkey:9')]],
  [/postgres-lost-commits|managed-services/, () => [preparePostgres('14')]],
  [/after-failover/, () => [preparePostgres('16')]],
  [/copied-slot/, () => ['14', '16', '17', '18'].map(preparePostgres)],
  [/patroni/, () => ['16', '18'].map(preparePatroni)],
  [/galera/, () => [prepareGalera()]],
  [/patroni|galera|console-proxies/, () => [prepareHaproxy()]],
  [/postgres-standbys|doctor-postgres|postgres-bad-input/, () => [preparePostgres('17')]],
  [/major-upgrade|final-release/, () => ['16', '17', '18'].map(preparePostgres)],
  [
    /postgres-failover-repair/,
    (keeps) => ['16', '17'].filter((major) => keeps(`on Postgres ${major}`)).map(preparePostgres),
  ],
  [/chaos|committed-log|binlog-tool/, () => [binlogTool('mysql'), binlogTool('mariadb')]],
  [/kafka|servers-stop/, () => [prepareKafka().then(prepareKafkaCluster)]],
  [/^package\./, () => [prepareKafka()]],
  [/^relay-sqs/, () => [prepareElasticmq()]],
  [/^relay-sns/, () => [prepareMoto()]],
  [/^relay-rabbitmq/, () => [prepareRabbitmq()]],
  [/^relay-nats/, () => [prepareNats()]],
  [/console|browser/, () => [chromium()]],
  [/^(orm|outbox)-/, () => [ormPackages.install()]],
  [/^orm-releases/, () => Object.values(ormReleases).map((packages) => packages.install())],
  [/^(image|first-process|unwritable-offsets)\./, () => [bubblewrap()]],
  [/alerts/, () => [promtool()]],
];

/** vitest's globalSetup: downloads what the selected files need, so that no test's timeout has to cover a download. */
export default function setupDownloads({ vitest }: TestProject): Promise<void> {
  return downloadFor(vitest.state.getPaths(), vitest.config.testNamePattern);
}

/** Never rejects: a failure is reported by the tests that need the server. */
export async function downloadFor(files: readonly string[], testNames?: RegExp): Promise<void> {
  const names = files.map((file) => path.basename(file));
  const needed = downloads.filter(([pattern]) => names.some((name) => pattern.test(name)));
  await Promise.allSettled(needed.flatMap(([, start]) => start((name) => testNames?.test(name) ?? true)));
}
