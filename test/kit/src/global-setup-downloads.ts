import {
  binlogTool,
  chromium,
  mysqlServersOfRun,
  nodeProgram,
  nodeVersions,
  prepareElasticmq,
  prepareKafka,
  prepareKafkaCluster,
  prepareMoto,
  prepareMysqlServer,
  prepareNats,
  preparePostgres,
  prepareRabbitmq,
  promtool,
} from '@strandline/servers';
import path from 'node:path';
import type { TestProject } from 'vitest/node';

/** Downloads, by the names of the test files that need them. */
const downloads: readonly (readonly [files: RegExp, start: () => Promise<unknown>[]])[] = [
  [/./, () => [prepareMysqlServer('mysql')]],
  [/mysql|mariadb|column-(values|changes)/, () => mysqlServersOfRun().map(prepareMysqlServer)],
  [/postgres-versions/, () => ['13', '14', '17'].map(preparePostgres)],
  [/major-upgrade|final-release/, () => ['16', '17', '18'].map(preparePostgres)],
  [/failover-postgres/, () => ['16', '17'].map(preparePostgres)],
  [/chaos|committed-log|binlog-tool/, () => [binlogTool('mysql'), binlogTool('mariadb')]],
  [/kafka/, () => [prepareKafka().then(prepareKafkaCluster)]],
  [/^package\./, () => [prepareKafka(), ...nodeVersions.map(nodeProgram)]],
  [/^relay-sqs/, () => [prepareElasticmq()]],
  [/^relay-sns/, () => [prepareMoto()]],
  [/^relay-rabbitmq/, () => [prepareRabbitmq()]],
  [/^relay-nats/, () => [prepareNats()]],
  [/console|browser/, () => [chromium()]],
  [/alerts/, () => [promtool()]],
];

/**
 * vitest's globalSetup: downloads what the selected files need, so that no test's timeout has to cover a download. A
 * failure is reported by the tests that need the server.
 */
export default async function setupDownloads({ vitest }: TestProject): Promise<void> {
  const names = vitest.state.getPaths().map((file) => path.basename(file));
  const needed = downloads.filter(([files]) => names.some((name) => files.test(name)));
  const started = needed.flatMap(([, start]) => start());
  // `npm test` excludes MariaDB by test name.
  if (vitest.config.testNamePattern?.test('mariadb') !== false) started.push(prepareMysqlServer('mariadb'));
  await Promise.allSettled(started);
}

/** Downloads what any file needs. It lets `npm run test:full` wait for the network while the linter runs. */
export async function downloadAll(): Promise<void> {
  await Promise.allSettled(downloads.flatMap(([, start]) => start()));
}
