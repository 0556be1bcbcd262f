import { Option, type Command } from 'commander';
import { exitCodes } from '../../process/exit-codes.js';
import { withJson, withPipeline, type PipelineFlags } from '../../command-kit/options.js';
import type { CommandRunner } from '../../command-kit/runner.js';
import { styled } from '../../output/escaping.js';
import { colorsFor, written } from '../../output/streams.js';
import { json } from '../../output/text.js';
import { examineAll } from '../../inspect/examine.js';
import { examinationText, summaryText } from '../../inspect/examination-text.js';

const HELP = `
Checks the configuration of the servers used by the source, offset store, dead-letter store and handler. It tries
what each pipeline needs and leaves nothing behind, and the pipelines need not be running. A check that lacks a
privilege names the missing grant.

Exit codes:
  0    no check failed; there may be warnings
  1    at least one check failed
  2    invalid arguments or config
`;

export function addDoctor(program: Command, runner: CommandRunner): void {
  withJson(withPipeline(program.command('doctor'), 'also list the checks that passed'))
    // It is the default now, and scripts still pass it.
    .addOption(new Option('--only-problems').hideHelp())
    .description('check server settings and privileges, and suggest fixes')
    .addHelpText('after', HELP)
    .action((options: PipelineFlags) =>
      runner.run(
        options,
        { allPipelines: true, keepLogLevel: true, checksEnvironment: true },
        async ({ streams }, pipelines) => {
          const examinations = await examineAll(pipelines);
          const text = examinationText(examinations, colorsFor(streams.stdout), options.verbose);
          await written(
            styled(streams.stdout),
            options.json === true
              ? json({ pipelines: examinations })
              : `${text}${text && '\n'}${summaryText(examinations)}`,
          );
          const failed = examinations.some(({ findings }) =>
            findings.some(({ result }) => result === 'fail'),
          );
          return failed ? exitCodes.fault : exitCodes.stopped;
        },
      ),
    );
}
