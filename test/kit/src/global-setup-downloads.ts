import { binlogTool, chromium, mysqlServersOfRun, prepareMysqlServer, promtool } from '@strandline/servers';
import { setupKafka } from './kafka-of-run.js';

/** vitest's globalSetup: what MySQL, MariaDB, Kafka and the tests of alerts and pages need is downloaded before the tests, whose deadlines are for starts. */
export default async function setupDownloads(): Promise<void> {
  await Promise.all([...mysqlServersOfRun().map(prepareMysqlServer), setupKafka()]);
  // Where there are none, the tests that need them say why.
  await Promise.allSettled([binlogTool('mysql'), binlogTool('mariadb'), promtool(), chromium()]);
}
