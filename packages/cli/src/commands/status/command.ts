import type { Pipeline } from '@strandline/pipeline';
import type { Command } from 'commander';
import { exitCodes, type ExitCode } from '../../process/exit-codes.js';
import { withJson, withPipeline, type PipelineFlags } from '../../command-kit/options.js';
import type { CommandContext, CommandRunner } from '../../command-kit/runner.js';
import { untilStopped } from '../../process/signals.js';
import { styled } from '../../output/escaping.js';
import { colorsFor, written } from '../../output/streams.js';
import { json } from '../../output/text.js';
import { collectStatus } from '../../inspect/collect.js';
import { reportOf, type StatusReport } from '../../inspect/report.js';
import { statusText } from './text.js';

interface StatusOptions extends PipelineFlags {
  readonly watch?: true;
}

const HELP = `
Needs only access to the stores and the source. It changes nothing, and the pipelines need not be running.
Unreachable servers are reported, and the rest is still shown. The owner updates its status about once a second.

Exit codes:
  0    every pipeline has an owner, and is delivering or idle
  1    a line marked ! needs attention: no owner, an unreachable server, parked, halted or held keys,
       or any other critical problem or warning in docs/reference/problems.md
  2    invalid arguments or config
`;

export function addStatus(program: Command, runner: CommandRunner): void {
  withJson(withPipeline(program.command('status'), 'also show positions, rates, event types and more keys'))
    .description('show the owner, lag, stuck keys and problems of each pipeline')
    .option('-w, --watch', 'refresh every second until Ctrl-C')
    .addHelpText('after', HELP)
    .action((options: StatusOptions) =>
      runner.run(
        options,
        { allPipelines: true, keepLogLevel: true, checksEnvironment: true },
        (context, pipelines) => status(pipelines, options, context),
      ),
    );
}

async function status(
  pipelines: readonly Pipeline[],
  options: StatusOptions,
  { streams: { stdout } }: CommandContext<unknown>,
): Promise<ExitCode> {
  const isTerminal = stdout.isTTY === true;
  const colors = colorsFor(stdout);
  const refresh = (): Promise<StatusReport[]> =>
    Promise.all(pipelines.map(async (pipeline) => reportOf(await collectStatus(pipeline))));
  const text = (reports: readonly StatusReport[]): string =>
    options.json === true
      ? json({ pipelines: reports })
      : reports.map((report) => statusText(report, colors, options.verbose)).join('\n');

  let reports: StatusReport[];
  if (options.watch === true) {
    // Imported lazily, because the terminal library would double the command's load time.
    const { createDisplay, watch } = await import('./watch.js');
    const display = createDisplay(stdout, isTerminal && options.json !== true);
    const closed = new AbortController();
    reports = await watch(
      async () => {
        const found = await refresh();
        if (!(await display.show(text(found), found))) closed.abort();
        return found;
      },
      AbortSignal.any([untilStopped(), closed.signal]),
    );
    display.done();
  } else {
    reports = await refresh();
    await written(styled(stdout), text(reports));
  }
  return reports.every(({ problems }) => problems.length === 0) ? exitCodes.stopped : exitCodes.fault;
}
