import { spawn } from 'node:child_process';
import { cp, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import type { Figures } from './figures.js';
import { mutations, type Mutation } from './mutations.js';
import type { SimulationName } from './simulations.js';

/** test/simulation, from `src/` and from `dist/` alike. */
const here = path.resolve(import.meta.dirname, '..');
const root = path.resolve(here, '..', '..');

/** The packages to copy, so that the copies import each other and not the originals. */
const PACKAGES: Readonly<Record<string, string>> = {
  core: path.join(root, 'packages', 'core'),
  delivery: path.join(root, 'packages', 'delivery'),
  recovery: path.join(root, 'packages', 'recovery'),
  pipeline: path.join(root, 'packages', 'pipeline'),
  stores: path.join(root, 'packages', 'stores'),
  'test-kit': path.join(root, 'test', 'kit'),
  simulation: here,
};

/** For each mutation's name, the schedule that finds it: a seed, or the name of a regression schedule. */
type Seeds = Readonly<Record<string, number | string>>;

const SEEDS_FILE = path.join(here, 'mutation-seeds.json');

/** A copy of the build, in which one mutation at a time is played. */
export class MutantBuild implements AsyncDisposable {
  readonly #folder: string;
  readonly #scope: string;
  readonly #seeds: Seeds;

  private constructor(folder: string, seeds: Seeds) {
    this.#folder = folder;
    this.#scope = path.join(folder, 'node_modules', '@strandline');
    this.#seeds = seeds;
  }

  static async create(): Promise<MutantBuild> {
    const parent = path.join(root, '.cache', 'mutants');
    await mkdir(parent, { recursive: true });
    const seeds = JSON.parse(await readFile(SEEDS_FILE, 'utf8')) as Seeds;
    const build = new MutantBuild(await mkdtemp(path.join(parent, 'mutant-')), seeds);
    for (const [name, from] of Object.entries(PACKAGES)) {
      const to = path.join(build.#scope, name);
      await cp(path.join(from, 'dist'), path.join(to, 'dist'), { recursive: true, filter: isRun });
      await cp(path.join(from, 'package.json'), path.join(to, 'package.json'));
    }
    return build;
  }

  /** Plays until a schedule fails: the recorded one, that with other delays, the regression schedules, and then the seeds from 1. */
  async play(simulation: SimulationName, { name, file, line, becomes }: Mutation): Promise<Figures> {
    const [packageName = '', ...rest] = file.split('/');
    const target = path.join(this.#scope, packageName, 'dist', ...rest);
    const source = await readFile(target, 'utf8');
    const count = source.split(line).length - 1;
    if (count !== 1)
      throw new Error(`${file} has this line ${String(count)} times, and it has to be there once: ${line}`);
    await writeFile(
      target,
      source.replace(line, () => becomes),
    );
    try {
      const main = path.join(this.#scope, 'simulation', 'dist', 'mutant-main.js');
      const seed = this.#seeds[name];
      return JSON.parse(
        await output(this.#folder, main, [simulation, ...(seed === undefined ? [] : [JSON.stringify(seed)])]),
      ) as Figures;
    } finally {
      await writeFile(target, source);
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return rm(this.#folder, { recursive: true });
  }
}

/** Plays every mutation and rewrites the recorded seeds. Returns the names of the mutations that nothing has found. */
export async function recordSeeds(print: (line: string) => void): Promise<string[]> {
  await using build = await MutantBuild.create();
  const seeds: Record<string, number | string> = {};
  const survivors: string[] = [];
  for (const simulation of Object.keys(mutations) as SimulationName[])
    for (const mutation of mutations[simulation]) {
      const { runs, broken } = await build.play(simulation, mutation);
      const [first] = broken;
      print(`${mutation.name}: ${first?.error ?? 'not found'} (${String(runs)} schedules)`);
      if (first === undefined) survivors.push(mutation.name);
      else seeds[mutation.name] = first.name ?? first.seed;
    }
  await writeFile(SEEDS_FILE, `${JSON.stringify(seeds, null, 2)}\n`);
  return survivors;
}

/** Declarations and maps are most of a build, and nothing runs them. */
function isRun(file: string): boolean {
  return !file.endsWith('.d.ts') && !file.endsWith('.map');
}

function output(folder: string, main: string, args: readonly string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    // A schedule allocates only short-lived objects, so a larger young generation saves collections.
    const child = spawn(process.execPath, ['--max-semi-space-size=32', main, ...args], {
      env: {
        ...process.env,
        // Loading extra certificates is a tenth of the start.
        NODE_EXTRA_CA_CERTS: undefined,
        // Only one file differs between two starts. Node checks each cached file against its source.
        NODE_COMPILE_CACHE: path.join(folder, 'compiled'),
      },
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    let text = '';
    child.stdout.setEncoding('utf8').on('data', (part: string) => {
      text += part;
    });
    child.once('error', reject);
    child.once('close', () => {
      resolve(text);
    });
  });
}
