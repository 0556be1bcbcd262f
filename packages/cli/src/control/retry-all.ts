import type { Command } from 'commander';
import { atChosen } from '../at-chosen.js';
import { choosePipeline } from '../choose-pipeline.js';
import { exitCodes } from '../exit-codes.js';
import { logFrom } from '../log.js';
import { withJson, withPipeline, type PipelineOptions } from '../options.js';
import { written, type Streams } from '../streams.js';
import { amount, json } from '../text.js';

const HELP = `
Parked keys are released, halted keys get a full set of attempts, keys in backoff run at once, and an open circuit breaker
probes at once. Held keys, deferred keys and skipped events are not affected. Run it on any machine that has the config.

Exit codes:
  0    success
  1    failed, or a process with failing keys did not reply
  2    invalid arguments or config
`;

/** Adds `retry-all`. */
export function addRetryAll(program: Command, streams: Streams, ended: (exitCode: number) => void): void {
  withJson(withPipeline(program.command('retry-all')))
    .description('retry all parked, halted and backing-off keys now')
    .addHelpText('after', HELP)
    .action(async (options: PipelineOptions) => {
      logFrom('warn');
      const exitCode = await atChosen(
        options,
        streams,
        (config) => {
          const pipeline = choosePipeline(config, options.pipeline);
          return { pipelines: [pipeline], part: pipeline };
        },
        async (pipeline) => {
          const { name } = pipeline;
          const { parked, live, complete } = await pipeline.retryAll();
          const text = `${name}: released ${amount(parked, 'parked key')}, retried ${amount(live, 'halted or backing-off key')}\n`;
          await written(
            streams.stdout,
            options.json === true ? json({ pipeline: name, parked, live, complete }) : text,
          );
          if (!complete)
            streams.stderr.write('A process with failing keys did not reply. See strandline status.\n');
          return complete ? exitCodes.stopped : exitCodes.fault;
        },
      );
      ended(exitCode);
    });
}
