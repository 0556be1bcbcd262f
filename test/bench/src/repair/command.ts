import { spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { FaultError } from '../readers/check.js';

/** A process that needs more crashes, and the part fails. */
const HEAP_LIMIT = '--max-old-space-size=256';

/** A statement for the config, from which `runCommand` learns what the process has used. */
export const PRINT_USAGE =
  "process.on('exit', () => console.error(`usage ${JSON.stringify(process.resourceUsage())}`));";

export interface Used {
  /** Milliseconds. */
  readonly cpu: number;
  /** The peak of the resident set in MiB, which includes what lies outside the heap. */
  readonly memory: number;
}

/** Runs the `strandline` of a checkout with the config in a directory. `onLine` gets its output, and returns true to stop it. */
export async function runCommand(
  checkout: string,
  cwd: string,
  args: readonly string[],
  onLine: (line: string) => boolean,
): Promise<Used> {
  const bin = path.join(checkout, 'packages', 'strandline', 'bin', 'strandline.js');
  const child = spawn(process.execPath, [HEAP_LIMIT, ...process.execArgv, bin, ...args], { cwd });
  let errors = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => (errors += text));
  createInterface(child.stdout).on('line', (line) => onLine(line) && child.kill('SIGTERM'));
  const [code] = (await once(child, 'close')) as [number | null];
  const usage = /^usage (.*)$/m.exec(errors)?.[1];
  if (code !== 0 || usage === undefined)
    throw new FaultError(
      `strandline ${args.join(' ')} exited with ${String(code)}: ${errors.slice(-900).replaceAll('\n', ' ')}`,
    );
  const { userCPUTime, systemCPUTime, maxRSS } = JSON.parse(usage) as NodeJS.ResourceUsage;
  return { cpu: (userCPUTime + systemCPUTime) / 1_000, memory: maxRSS / 1_024 };
}
