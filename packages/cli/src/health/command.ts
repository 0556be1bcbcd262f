import { Option, type Command } from 'commander';
import { exitCodes } from '../exit-codes.js';
import { describeError, isStrandlineError } from '../print-error.js';
import { written, type Streams } from '../streams.js';

const HELP = `
Queries a process that was started with --admin (or STRANDLINE_ADMIN). It loads no config, which makes it suitable as a
container health check.

Exit codes:
  0    healthy
  1    unhealthy (the output gives the reasons), or no response
  2    invalid arguments
`;

const PROBES = ['livez', 'readyz', 'healthz'] as const;

interface HealthOptions {
  readonly admin: string;
  readonly probe: (typeof PROBES)[number];
}

/** Adds `health`. */
export function addHealth(program: Command, streams: Streams, ended: (exitCode: number) => void): void {
  program
    .command('health')
    .description('check the health of a running process')
    .addOption(
      new Option('--admin <address>', 'the address given to run --admin')
        .env('STRANDLINE_ADMIN')
        .default('9464'),
    )
    .addOption(new Option('--probe <name>', 'the endpoint to query').choices(PROBES).default('healthz'))
    .addHelpText('after', HELP)
    .action(async ({ admin, probe }: HealthOptions) => {
      // What serves HTTP is loaded with it.
      const { askHealth } = await import('./ask.js');
      try {
        const { well, text } = await askHealth(admin, probe);
        await written(streams.stdout, `${text}\n`);
        ended(well ? exitCodes.stopped : exitCodes.fault);
      } catch (error) {
        streams.stderr.write(describeError(error, { verbose: false }));
        ended(isStrandlineError(error) && error.code === 'ADMIN_CONFIG' ? exitCodes.usage : exitCodes.fault);
      }
    });
}
