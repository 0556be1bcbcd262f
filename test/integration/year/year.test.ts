/** A team's year on real servers. test/README.md describes it, and the variables that choose its sequences. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { testSeed, type DatabaseKind } from '@strandline/test-kit';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { INSTALL_TIMEOUT, root } from '../packaging/package/project.js';
import { Failure } from './failure.js';
import { drawnPlan, givenPlan, type Plan } from './plans.js';
import { play, shorten, type Played } from './play.js';
import { formatSequence, parseSequence } from './sequence.js';
import { Releases } from '../shared/releases.js';

const { YEAR_SEEDS, YEAR_DATABASES, YEAR_SEQUENCES, YEAR_SHORTEN, YEAR_AT_ONCE = '3' } = process.env;
const KINDS = (YEAR_DATABASES?.split(',') ?? ['postgres', 'mysql', 'mariadb']) as DatabaseKind[];
const TRANSCRIPTS = path.join(root, '.cache', 'year');

/** A test's time includes its wait for a turn. The waits inside a year detect a stall. */
const OPTIONS = { concurrent: true, timeout: 4 * 3_600_000 };

const FOR_CI =
  'postgres 17: hold(production,orders) add-preview(seeded) park(production) reset-preview(preview,database,start) ' +
  'rebuild(production,orders,103) deploy(production,kill)';

/** Both releases run side by side, with a held key and dead letters that the earlier one has stored. */
const UPGRADE =
  'from 0.7.0: hold(production,orders) park(production) deploy(production,standby) upgrade-strandline() ' +
  'rebuild(production,orders,103)';

const releases = new Releases();
beforeAll(() => releases.modules('current').then(() => undefined), INSTALL_TIMEOUT);
afterAll(() => releases[Symbol.asyncDispose]());

let freeTurns = Number(YEAR_AT_ONCE);
const queue: (() => void)[] = [];

async function inTurn<T>(work: () => Promise<T>): Promise<T> {
  if (freeTurns > 0) freeTurns -= 1;
  else await new Promise<void>((resolve) => queue.push(resolve));
  try {
    return await work();
  } finally {
    const next = queue.shift();
    if (next === undefined) freeTurns += 1;
    else next();
  }
}

function reportOf({ sequence, error, transcript }: Played): string {
  const result = error instanceof Failure ? error.message : (error?.stack ?? 'Passed');
  return `${result}\nYEAR_SEQUENCES='${formatSequence(sequence)}'\n${transcript.toString()}\n`;
}

function testYear(name: string, plan: () => Plan): void {
  test(name, OPTIONS, () =>
    inTurn(async () => {
      const file = path.join(TRANSCRIPTS, `${name.replaceAll(/\W+/g, '-').slice(0, 200)}.txt`);
      const played = await play(plan(), releases);
      mkdirSync(TRANSCRIPTS, { recursive: true });
      writeFileSync(file, reportOf(played));
      if (played.error === null) return;
      throw new Error(reportOf(YEAR_SHORTEN === 'no' ? played : await shorten(played, releases)));
    }),
  );
}

function testGiven(lines: readonly string[]): void {
  for (const line of lines) testYear(line, () => givenPlan(parseSequence(line)));
}

/** `1-30,45` */
function seedsOf(text: string): number[] {
  return text.split(',').flatMap((range) => {
    const [first = 0, last = first] = range.split('-').map(Number);
    return Array.from({ length: last - first + 1 }, (_, index) => first + index);
  });
}

function testDrawn(kind: DatabaseKind, seed: number): void {
  testYear(`${kind} seed ${String(seed)}`, () => drawnPlan(kind, seed));
}

if (YEAR_SEQUENCES !== undefined) testGiven(YEAR_SEQUENCES.split(';').map((line) => line.trim()));
else if (YEAR_SEEDS !== undefined)
  for (const seed of seedsOf(YEAR_SEEDS)) for (const kind of KINDS) testDrawn(kind, seed);
else {
  const kept = readFileSync(new URL('kept.txt', import.meta.url), 'utf8').split('\n');
  describe('one year', OPTIONS, () => {
    testGiven([FOR_CI]);
  });
  describe('further years', OPTIONS, () => {
    testGiven(kept.filter((line) => KINDS.some((kind) => line.startsWith(kind))));
    testGiven(KINDS.map((kind) => `${kind} ${UPGRADE}`));
    for (const [index, kind] of KINDS.entries()) testDrawn(kind, testSeed + index);
  });
}
