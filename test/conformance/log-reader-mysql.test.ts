import { kindOf, mysqlServersOfRun } from '@strandline/servers';
import { logReaderSuite } from 'strandline/adapter';
import { extentCases } from '../../packages/conformance/src/log-reader/extent.js';
import { startCases } from '../../packages/conformance/src/log-reader/starts.js';
import { casesOf } from '../../packages/conformance/src/log-reader/suite.js';
import { describeSuite } from './describe-suite.js';
import { mysqlDriver } from './sql-drivers.js';

/** The client decides these from the position alone. */
const CLIENT_CASES = /is rejected$|also inside a transaction$/;

for (const server of mysqlServersOfRun()) {
  const setUp = () => mysqlDriver(server);
  // A reader follows the log with the owner's code, which source-mysql.test.ts runs on every version.
  const cases =
    server === kindOf(server)
      ? logReaderSuite(setUp)
      : casesOf(setUp, 'commits', [startCases, extentCases]).filter(({ name }) => !CLIENT_CASES.test(name));
  describeSuite(`${server} as a log reader`, cases);
}
