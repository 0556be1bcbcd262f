/** Setup file of the suites on real servers, if `STRANDLINE_TEST_BOTH_WAYS` is set. */
import { compareBothWaysIfAsked } from '../both-ways.js';

compareBothWaysIfAsked();
