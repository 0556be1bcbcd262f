import { execFile } from 'node:child_process';
import path from 'node:path';
import { promisify } from 'node:util';
import type { Figures } from '../src/figures.js';
import type { SimulationName } from '../src/simulations.js';

/** The simulation replaces the clock of its whole thread, so it runs in a process of its own. */
const main = path.resolve(import.meta.dirname, '..', 'dist', 'main.js');

/** Schedules of the short run. The long run continues where it ends. */
export const SHORT_RUN: Readonly<Record<SimulationName, number>> = {
  delivery: 1_000,
  bursts: 20,
  overflow: 30,
  groups: 8,
  waits: 10,
  recovery: 200,
  stories: 60,
  projections: 60,
  restores: 40,
  environments: 80,
};

export async function simulate(name: SimulationName, ...args: readonly string[]): Promise<Figures> {
  // Violations are printed on stdout, whatever the exit code.
  const failed = (error: unknown): { stdout: string } => error as { stdout: string };
  const { stdout } = await promisify(execFile)(process.execPath, [
    main,
    '--json',
    '--only',
    name,
    // Other test files use the other cores, and each thread would load and optimize the code again.
    '--threads=1',
    ...args,
  ]).catch(failed);
  return JSON.parse(stdout) as Figures;
}

/** Each violation, with the command that repeats it. */
export function violations(name: SimulationName, { broken }: Pick<Figures, 'broken'>): string[] {
  return broken.map(
    ({ seed, error }) => `npm run simulate -- --only ${name} --seed ${String(seed)} --runs 1: ${error}`,
  );
}
