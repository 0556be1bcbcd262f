/** Every process of a run imports this first, if `STRANDLINE_TEST_BOTH_WAYS` is set. */
import { register } from 'node:module';

register('./both-ways-hooks.js', import.meta.url);
