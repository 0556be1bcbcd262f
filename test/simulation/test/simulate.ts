import { execFile } from 'node:child_process';
import path from 'node:path';
import { promisify } from 'node:util';
import type { Figures } from '../src/schedules.js';

/** The simulation replaces the clock of its whole thread, so it runs in a process of its own. */
const main = path.resolve(import.meta.dirname, '..', 'dist', 'main.js');

/** Schedules of the short run. The long run continues where it ends. */
export const SHORT_RUN = 2_000;

export async function simulate(...args: readonly string[]): Promise<Figures> {
  // Violations are printed on stdout, whatever the exit code.
  const failed = (error: unknown): { stdout: string } => error as { stdout: string };
  const { stdout } = await promisify(execFile)(process.execPath, [main, '--json', ...args]).catch(failed);
  return JSON.parse(stdout) as Figures;
}

/** Each violation, with the command that repeats it. */
export function violations({ broken }: Pick<Figures, 'broken'>): string[] {
  return broken.map(({ seed, error }) => `npm run simulate -- --seed ${String(seed)} --runs 1: ${error}`);
}
