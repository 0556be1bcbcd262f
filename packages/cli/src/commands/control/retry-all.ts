import type { Command } from 'commander';
import { exitCodes } from '../../process/exit-codes.js';
import { withJson, withPipeline, type PipelineFlags } from '../../command-kit/options.js';
import { everyPipeline, type CommandRunner } from '../../command-kit/runner.js';
import { written } from '../../output/streams.js';
import { amount, commandHint, json } from '../../output/text.js';

const HELP = `
Parked keys are released, halted keys get a full set of attempts, keys in backoff run at once, and an open circuit breaker
probes at once. Held keys, deferred keys and skipped events are not affected. Run it on any machine that has the config.

Exit codes:
  0    success
  1    failed, or a process with failing keys did not reply
  2    invalid arguments or config
`;

export function addRetryAll(program: Command, runner: CommandRunner): void {
  withJson(withPipeline(program.command('retry-all')))
    .description('retry all parked, halted and backing-off keys now')
    .addHelpText('after', HELP)
    .action((options: PipelineFlags) =>
      runner.run(options, { each: everyPipeline }, async ({ streams }, [pipeline]) => {
        const { name } = pipeline;
        const { parked, live, complete } = await pipeline.retryAll();
        const text = `${name}: released ${amount(parked, 'parked key')}, retried ${amount(live, 'halted or backing-off key')}\n`;
        await written(
          streams.stdout,
          options.json === true ? json({ pipeline: name, parked, live, complete }) : text,
        );
        if (!complete)
          streams.stderr.write(
            `A process with failing keys did not reply. See ${commandHint(name, 'status')}.\n`,
          );
        return complete ? exitCodes.stopped : exitCodes.fault;
      }),
    );
}
