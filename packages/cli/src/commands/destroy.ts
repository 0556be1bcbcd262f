import type { DestroyItem, Pipeline } from '@strandline/pipeline';
import type { Command } from 'commander';
import { confirm, mustBeConfirmable } from '../command-kit/confirm.js';
import { exitCodes, type ExitCode } from '../process/exit-codes.js';
import { withJson, withPipeline, type PipelineFlags } from '../command-kit/options.js';
import type { CommandRunner } from '../command-kit/runner.js';
import { written, type Streams } from '../output/streams.js';
import { json, printable, table } from '../output/text.js';

interface DestroyOptions extends PipelineFlags {
  readonly yes?: true;
  readonly dryRun?: true;
}

const HELP = `
Removes the replication slot, publication or consumer group, the offset and bookmarks, and the pipeline's rows in the
dead-letter, history and inbox tables. Undelivered events and dead letters cannot be delivered afterwards. The outbox, the
tables themselves and anything that another pipeline uses are kept. It is safe to run again.

It also keeps the database user, an offset that another server has saved, and the inbox's records if the pipeline has never run in
this database. It does not find an inbox that has its own name, or that a wrapper hides.

Exit codes:
  0    success, or nothing to remove
  1    refused or failed, or a privileged user must run a statement
  2    invalid arguments or config
`;

const OUTCOMES: Readonly<Record<DestroyItem['outcome'], string>> = {
  planned: 'remove',
  removed: 'removed',
  kept: 'keep',
  denied: 'denied',
};

export function addDestroy(program: Command, runner: CommandRunner): void {
  withJson(withPipeline(program.command('destroy')))
    .description('remove the slot, offset and stored state of a retired pipeline')
    .option('--dry-run', 'list what would be removed, and change nothing')
    .option('-y, --yes', 'do not ask for confirmation')
    .addHelpText('after', HELP)
    .action((options: DestroyOptions) =>
      runner.run(options, {}, ({ streams }, [pipeline]) => destroy(pipeline, options, streams)),
    );
}

async function destroy(pipeline: Pipeline, options: DestroyOptions, streams: Streams): Promise<ExitCode> {
  const { name } = pipeline;
  const { yes, dryRun = false } = options;
  const items = await pipeline.destroy({
    dryRun,
    review: async (planned) => {
      if (yes === true) return;
      await written(options.json === true ? streams.stderr : streams.stdout, listText(planned));
      mustBeConfirmable(`Destroying the pipeline ${name}`, yes, streams);
      await confirm(`Destroy the pipeline ${name}? This cannot be undone.`, yes, streams);
    },
  });
  await written(
    streams.stdout,
    options.json === true ? json({ pipeline: name, items }) : listText(items) + summary(name, items),
  );
  return items.some(({ outcome }) => outcome === 'denied') ? exitCodes.fault : exitCodes.stopped;
}

function listText(items: readonly DestroyItem[]): string {
  return table(
    items.map(({ outcome, name, detail, reason }) => [
      OUTCOMES[outcome],
      `${name}${detail === null ? '' : ` (${detail})`}${reason === null ? '' : `: ${reason}`}`,
    ]),
  );
}

function summary(pipeline: string, items: readonly DestroyItem[]): string {
  const having = (wanted: DestroyItem['outcome']): DestroyItem[] =>
    items.filter(({ outcome }) => outcome === wanted);
  const statements = (heading: string, of: readonly DestroyItem[]): string => {
    const lines = of.flatMap(({ statement }) => (statement === null ? [] : [`  ${printable(statement)}\n`]));
    return lines.length === 0 ? '' : `${heading}\n${lines.join('')}`;
  };
  if (having('planned').length > 0) return 'Dry run: nothing was removed.\n';
  const kept = statements('If nothing else uses what was kept, remove it with:', having('kept'));
  if (having('denied').length > 0)
    return (
      statements('This user lacks a privilege. To finish, run as a privileged user:', having('denied')) + kept
    );
  return having('removed').length > 0
    ? `Destroyed the pipeline ${pipeline}.\n${kept}`
    : `Nothing to remove for the pipeline ${pipeline}.\n${kept}`;
}
