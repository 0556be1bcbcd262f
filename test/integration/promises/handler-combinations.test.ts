import { mkdtemp, rm } from 'node:fs/promises';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import * as strandline from 'strandline';
import { build } from 'vite';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { everyCombination, sampleOf } from './combinations/generate.js';
import { KINDS } from './combinations/kinds.js';
import { play, type Combination } from './combinations/run.js';
import { startServers, type Servers } from './combinations/servers.js';
import { capturingSweepers, Stage } from './combinations/stage.js';
import { WRAPPERS } from './combinations/wrappers.js';

/** The functions of `strandline` that neither make nor wrap a handler. */
const NO_HANDLERS = [
  ...['setup', 'stringifyJson'],
  ...['definePipeline', 'env', 'listen', 'mysqlPoolOptions', 'postgresPoolOptions'],
  ...['kafka', 'mysql', 'postgres'],
  ...['deadLetters', 'fileOffsets', 'memoryOffsets', 'redisOffsets'],
];

const runsAll = process.env['COMBINATIONS'] === 'all';
const options = { timeout: runsAll ? 3_600_000 : 600_000 };
/** Pipelines that run side by side, because each spends most of its time waiting. */
const LANES = 12;

let servers: Servers;

beforeAll(async () => {
  servers = await startServers();
});
afterAll(() => servers.stop());
beforeEach(() => {
  const capturing = capturingSweepers(setInterval);
  vi.spyOn(globalThis, 'setInterval').mockImplementation(capturing);
});

function combinationsOn(host: Combination['host']): Combination[] {
  return runsAll ? everyCombination(host) : sampleOf(everyCombination(host));
}

/** Plays them in turn, and describes those that fail. */
async function faultsOf(combinations: Iterable<Combination>, threaded?: Stage): Promise<string[]> {
  const faults: string[] = [];
  for (const combination of combinations)
    await play(combination, servers, threaded).catch((error: unknown) =>
      faults.push(`${Object.values(combination).join(' | ')}: ${String(error)}`),
    );
  return faults;
}

/** Each thread would take a second to compile the TypeScript. */
async function compiledThreadModule(): Promise<URL> {
  const outDir = await mkdtemp(path.join(import.meta.dirname, '../../../.cache/combinations-'));
  onTestFinished(() => rm(outDir, { recursive: true }));
  const ssr = path.join(import.meta.dirname, 'combinations/thread.ts');
  await build({ configFile: false, logLevel: 'error', ssr: { external: true }, build: { ssr, outDir } });
  return pathToFileURL(path.join(outDir, 'thread.js'));
}

test('every exported handler and wrapper has a row', () => {
  const functions = Object.entries(strandline)
    .filter(([name, value]) => typeof value === 'function' && !name.endsWith('Error'))
    .map(([name]) => name);
  const covered = [...Object.values(KINDS), ...Object.values(WRAPPERS)].flatMap(({ uses }) => uses);
  expect(new Set(functions)).toEqual(new Set([...covered, ...NO_HANDLERS]));
});

test.each(['pipeline', 'replay'] as const)(
  'each combination has every effect once and in order, in a %s',
  options,
  async (host) => {
    const queue = combinationsOn(host).values();
    const faults = await Promise.all(Array.from({ length: LANES }, () => faultsOf(queue)));
    expect(faults.flat()).toEqual([]);
  },
);

test('each combination has every effect once and in order, in a thread', options, async () => {
  const lanes = new Map<string, [Combination, ...Combination[]]>();
  for (const combination of combinationsOn('threads')) {
    const lane = `${combination.mode} ${combination.policy}`;
    if (lanes.get(lane)?.push(combination) === undefined) lanes.set(lane, [combination]);
  }
  const handle = await compiledThreadModule();
  const faults = await Promise.all(
    Array.from(lanes.values(), async (combinations) => {
      const stage = new Stage(combinations[0].mode, combinations[0].policy, { threads: 1, handle });
      await stage.pipeline.start();
      const found = await faultsOf(combinations, stage);
      await stage.pipeline.stop();
      return found;
    }),
  );
  expect(faults.flat()).toEqual([]);
});
