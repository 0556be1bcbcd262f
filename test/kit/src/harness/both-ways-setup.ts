/** Setup file of the suites on real servers, if `STRANDLINE_TEST_BOTH_WAYS` is set. It covers the tests that import the sources. */
import * as recovery from '@strandline/recovery';
import { compareBothWaysIntoFile } from '../both-ways.js';

compareBothWaysIntoFile(recovery);
