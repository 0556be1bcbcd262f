import { Option, type Command } from 'commander';
import { withJson, withPipeline, withYes, type PipelineFlags } from '../../command-kit/options.js';
import { parseLogTarget, LOG_TARGET_HELP, resolveLogTarget } from '../../command-kit/log-target.js';
import { everyPipeline, type CommandRunner } from '../../command-kit/runner.js';
import { create, list, remove, show, type CreateOptions, type DeleteOptions } from './actions.js';

const HELP = `
A bookmark is a named position in the log. You can replay from it or up to it, or set the offset to it.
It does not retain events: it is usable only while the history or the log still has the events after it.
${LOG_TARGET_HELP}
Exit codes:
  0    success
  1    failed, not found or not confirmed
  2    invalid arguments or config
`;

export function addBookmark(program: Command, runner: CommandRunner): void {
  const group = program
    .command('bookmark')
    .description('manage named positions in the log')
    .addHelpText('after', HELP);
  const spec = { needs: 'bookmarks' } as const;

  withJson(withPipeline(group.command('create')))
    .description('create a bookmark; an existing bookmark is never overwritten')
    .argument('<name>', '1 to 100 letters, digits, dots, dashes or underscores')
    .addOption(
      new Option('--at <point>', 'the point in the log to mark (default: now)').argParser(parseLogTarget),
    )
    .addHelpText('after', LOG_TARGET_HELP)
    .action((name: string, options: CreateOptions) =>
      runner.run(options, { ...spec, each: everyPipeline }, async (context, [pipeline]) =>
        create(context, name, {
          ...options,
          at: await resolveLogTarget(options.at ?? 'now', pipeline, context.streams),
        }),
      ),
    );

  withJson(withPipeline(group.command('list')))
    .description('list bookmarks')
    .action((options: PipelineFlags) => runner.run(options, spec, (context) => list(context, options)));

  withJson(withPipeline(group.command('show')))
    .description('show a bookmark and the source it belongs to')
    .argument('<name>', 'the bookmark name')
    .action((name: string, options: PipelineFlags) =>
      runner.run(options, spec, (context) => show(context, name, options)),
    );

  withYes(withJson(withPipeline(group.command('delete'))))
    .description('delete a bookmark')
    .argument('<name>', 'the bookmark name')
    .action((name: string, options: DeleteOptions) =>
      runner.run(options, { ...spec, confirms: 'Deleting a bookmark' }, (context) =>
        remove(context, name, options),
      ),
    );
}
