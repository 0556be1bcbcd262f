import { readTextFile } from '@strandline/core/files';
import type { OffsetClient } from '@strandline/pipeline';
import type { Command } from 'commander';
import { CliError } from '../../errors.js';
import { withJson, withPipeline, withYes, type PipelineFlags } from '../../command-kit/options.js';
import { parseLogTarget, LOG_TARGET_HELP, resolveLogTarget } from '../../command-kit/log-target.js';
import type { CommandRunner, Action } from '../../command-kit/runner.js';
import { written } from '../../output/streams.js';
import { change, type ChangeOptions } from './change.js';
import { show } from './show.js';
import { skip, type SkipCommandOptions } from './skip.js';
import { list, remove, removeIfDropped } from './stored.js';

const HELP = `
Commands that change the offset show what will be redelivered or skipped, and ask for confirmation. They are refused while
any process runs the pipeline or stands by. The previous offset is kept for undo.

After reset, the pipeline starts as its source options specify for a first start. Server-side state is kept: if the
replication slot still exists, the pipeline continues from it. If the server answers that the database no longer exists,
reset does what remove does.

remove cannot be undone. It watches the offset for 8 seconds, and is refused if a process saves it.
${LOG_TARGET_HELP}
Exit codes:
  0    success
  1    failed, refused or not confirmed
  2    invalid arguments or config
`;

const WITHOUT_DATABASE = { allPipelines: true, checksEnvironment: true } as const;

export function addOffsets(program: Command, runner: CommandRunner): void {
  const group = program
    .command('offsets')
    .description('show or change the saved offset')
    .addHelpText('after', HELP);
  const confirmed = (confirms: string, options: ChangeOptions, action: Action<OffsetClient>): Promise<void> =>
    runner.run(options, { needs: 'offset', confirms, checksEnvironment: true }, action);

  withJson(withPipeline(group.command('show')))
    .description('show the offset, the range of the log, and the offset that undo would restore')
    .action((options: PipelineFlags) =>
      runner.run(options, { needs: 'offset' }, (context) => show(context, options)),
    );

  withJson(withPipeline(group.command('list')))
    .description('list the offsets of all pipelines and environments in the offset store')
    .action((options: PipelineFlags) =>
      runner.run(options, WITHOUT_DATABASE, ({ streams }, pipelines) => list(pipelines, options, streams)),
    );

  withForce(withYes(withJson(withPipeline(group.command('set')))))
    .description('move the offset: only events after this point will be delivered')
    .argument('<point>', 'a bookmark, a position, a time, earliest or now', parseLogTarget)
    .addHelpText('after', LOG_TARGET_HELP)
    .action((target: ReturnType<typeof parseLogTarget>, options: ChangeOptions) =>
      confirmed('Setting the offset', options, (context, [pipeline]) =>
        change(context, options, async (review) =>
          context.client.set(await resolveLogTarget(target, pipeline, context.streams), review, options),
        ),
      ),
    );

  withYes(withJson(withPipeline(group.command('skip'))))
    .description('skip one undeliverable event, and keep all others')
    .argument('<position>', 'the position given in the error')
    .option('--dead-letter', 'keep the event in the dead-letter table')
    .action((position: string, options: SkipCommandOptions) =>
      confirmed('Skipping an event', options, (context) => skip(context, position, options)),
    );

  withForce(withYes(withJson(withPipeline(group.command('reset')))))
    .description('delete the offset, so that the pipeline starts as if it had never run')
    .action((options: ChangeOptions) =>
      confirmed('Resetting the offset', options, (context, [pipeline]) =>
        change(context, options, (review) => context.client.reset(review, options)).catch(
          (error: unknown) => {
            // An answer of no, or a failure to print the result, is final.
            if (error instanceof CliError) throw error;
            return removeIfDropped(pipeline, error, options, context.streams);
          },
        ),
      ),
    );

  withYes(withJson(withPipeline(group.command('remove'))))
    .description('erase a stored offset with its bookmarks and replays, without connecting to its database')
    .argument('<name>', 'a whole name from offsets list')
    .action((name: string, options: ChangeOptions) =>
      runner.run(options, { ...WITHOUT_DATABASE, confirms: 'Removing an offset' }, ({ streams }, pipelines) =>
        remove(pipelines, name, options, streams),
      ),
    );

  withForce(withYes(withJson(withPipeline(group.command('undo')))))
    .description('restore the offset from before the last set, skip, reset, undo or import')
    .action((options: ChangeOptions) =>
      confirmed('Undoing an offset change', options, (context) =>
        change(context, options, (review) => context.client.undo(review, options)),
      ),
    );

  withPipeline(group.command('export'))
    .description('print the offset as JSON, for a backup')
    .option('--json', 'no effect: the output is always JSON')
    .action((options: PipelineFlags) =>
      runner.run(options, { needs: 'offset', format: 'json' }, async ({ client, streams }) =>
        written(streams.stdout, await client.export()),
      ),
    );

  withForce(withYes(withJson(withPipeline(group.command('import')))))
    .description('restore an exported offset')
    .argument('<file>', 'a file written by offsets export, which may have other pipelines too')
    .action((file: string, options: ChangeOptions) =>
      confirmed('Importing an offset', options, async (context) => {
        const text = textOf(file);
        await change(context, options, (review) => context.client.import(text, review, options));
      }),
    );
}

function withForce(command: Command): Command {
  return command.option('--force', 'proceed even if the saved offset belongs to a different source');
}

function textOf(file: string): string {
  const remedy = 'Check the path and the file permissions.';
  return readTextFile(
    file,
    (cause) => new CliError('CLI_FILE', `Cannot read ${file} (${String(cause.code)}).`, remedy, { cause }),
  );
}
