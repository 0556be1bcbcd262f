/** Setup file of every vitest project: fixes the seed of fast-check and of `testRandom`. */
import * as fc from 'fast-check';
import { beforeEach } from 'vitest';
import { resetTestRandom, testSeed } from '../seed.js';

fc.configureGlobal({ seed: testSeed });
beforeEach(resetTestRandom);
