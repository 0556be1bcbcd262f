import type { EraseReport, Pipeline } from '@strandline/pipeline';
import type { Command } from 'commander';
import { confirm } from '../command-kit/confirm.js';
import { withJson, withPipeline, withYes, type PipelineFlags } from '../command-kit/options.js';
import type { CommandRunner } from '../command-kit/runner.js';
import { written, type Streams } from '../output/streams.js';
import { amount, json, printable } from '../output/text.js';
import { exitCodes, type ExitCode } from '../process/exit-codes.js';

interface EraseCommandOptions extends PipelineFlags {
  readonly key: string;
  readonly yes?: true;
  readonly dryRun?: true;
}

/** The ids that the text names. */
const SHOWN_IDS = 20;

const HELP = `
Lists the events that the key has now, and records them as given up in every pipeline of the outbox. It then deletes their
dead letters, their payloads in the history, and their outbox rows. If the user may not delete rows, it prints the statement.
Later events of the key are delivered. It reads the whole table, and is safe to run again.

Copies remain at your destinations, and in the database's log and backups.

Exit codes:
  0    success
  1    refused or failed, or the key has no event
  2    invalid arguments or config
  5    rows remain, and a privileged user must run the printed statement
`;

export function addErase(program: Command, runner: CommandRunner): void {
  withYes(withJson(withPipeline(program.command('erase'))))
    .description("delete one key's events for good, and record that this is no loss")
    .requiredOption('--key <key>', 'the key, exactly as the events of this pipeline have it')
    .option('--dry-run', 'list what would be erased, and change nothing')
    .addHelpText('after', HELP)
    .action((options: EraseCommandOptions) =>
      runner.run(
        options,
        { confirms: options.dryRun === true ? undefined : 'Erasing a key' },
        ({ streams }, [pipeline]) => erase(pipeline, options, streams),
      ),
    );
}

async function erase(pipeline: Pipeline, options: EraseCommandOptions, streams: Streams): Promise<ExitCode> {
  const { key, yes } = options;
  const dryRun = options.dryRun === true;
  const report = await pipeline.erase({
    key,
    dryRun,
    review: async (plan) => {
      if (yes === true) return;
      await written(streams.stderr, listText(plan));
      await confirm(
        `Erase ${amount(plan.ids.length, 'event')} of the key ${key}? This cannot be undone.`,
        yes,
        streams,
      );
    },
  });
  const text =
    report.ids.length === 0
      ? noEvent(pipeline.name)
      : (dryRun || yes === true ? listText(report) : '') + summary(report, dryRun);
  await written(
    streams.stdout,
    options.json === true ? json({ pipeline: pipeline.name, dryRun, ...report }) : text,
  );
  if (report.ids.length === 0) return exitCodes.fault;
  return !dryRun && report.remainingRows > 0 ? exitCodes.unknown : exitCodes.stopped;
}

function noEvent(pipeline: string): string {
  return `The key has no event in the outbox, the history or the dead letters of the pipeline ${pipeline}, so nothing was erased. Write it exactly as its events have it.\n`;
}

function listText({ ids, rows, pipelines }: EraseReport): string {
  const more = ids.length > SHOWN_IDS ? `, and ${String(ids.length - SHOWN_IDS)} more` : '';
  const lines = [
    `${amount(ids.length, 'event')}: ${printable(ids.slice(0, SHOWN_IDS).join(', '))}${more}`,
    `outbox: ${amount(rows, 'row')}`,
    ...pipelines.map(
      ({ name, entries, deadLetters }) =>
        `pipeline ${name}: ${String(entries)} in the history, ${amount(deadLetters, 'dead letter')}`,
    ),
  ];
  return `${lines.join('\n  ')}\n`;
}

function summary({ ids, remainingRows, statements }: EraseReport, dryRun: boolean): string {
  if (dryRun) return 'Dry run: nothing was erased.\n';
  if (remainingRows === 0) return `Erased ${amount(ids.length, 'event')}.\n`;
  return (
    `The events are recorded as erased, but the outbox still has ${amount(remainingRows, 'row')}, which this user could not delete.\n` +
    `To finish, run as a privileged user:\n${statements.map((statement) => `  ${statement}\n`).join('')}` +
    'That leaves a row that has changed since. Afterwards run this command again, which confirms and records that the rows are gone.\n'
  );
}
