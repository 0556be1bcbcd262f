import { Random } from './random.js';

export const seedVariable = 'STRANDLINE_TEST_SEED';

/** The seed of every random choice in the tests. Child processes inherit it through the environment. */
export const testSeed: number = parseSeed(process.env[seedVariable]);

let random = new Random(testSeed);

/** The tests' replacement for `Math.random()`. */
export function testRandom(): number {
  return random.unit();
}

/** Called before each test, so that its draws do not depend on which tests ran before it. */
export function resetTestRandom(): void {
  random = new Random(testSeed);
}

function parseSeed(text = ''): number {
  if (text === '') return 1;
  if (/^\d+$/.test(text) && Number(text) < 2 ** 31) return Number(text);
  throw new Error(`${seedVariable} must be an integer from 0 to 2147483647 (got "${text}").`);
}
