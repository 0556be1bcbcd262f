import type { EraseReport, Pipeline } from '@strandline/pipeline';
import { Option, type Command } from 'commander';
import { confirm } from '../../command-kit/confirm.js';
import { collect, namedKeys, type KeyFlags } from '../../command-kit/keys.js';
import { withJson, withPipeline, withYes, type PipelineFlags } from '../../command-kit/options.js';
import type { CommandContext, CommandRunner, Selection } from '../../command-kit/runner.js';
import { differenceOf } from '../../config/same-database.js';
import { CliError } from '../../errors.js';
import { written } from '../../output/streams.js';
import { json } from '../../output/text.js';
import { exitCodes, type ExitCode } from '../../process/exit-codes.js';
import { planText, question, resultText, withInvocation } from './text.js';

interface EraseCommandOptions extends PipelineFlags, KeyFlags {
  readonly yes?: true;
  readonly dryRun?: true;
}

const HELP = `
Lists the events that the keys have now, and shows that plan with the pipelines that have delivered them. It records the
events as given up in every pipeline of the outbox, and deletes their outbox rows, dead letters, stored payloads and keys.
If the user may not delete rows, it prints the statements. It ends by rebuilding the events' keys in each pipeline of the
config that supports rebuilds. Later events are delivered. It reads each table once, and is safe to run again.

A config with several pipelines needs --pipeline unless they share the outbox and the key mapping, because 42 can be an
order in one and a customer in another. Name the pipeline whose keys you give.

Copies remain at your other destinations, and in the database's log and backups.

Exit codes:
  0    no payload or key remains
  1    refused or failed, or no key has an event
  2    invalid arguments or config
  5    something remains or is not rebuilt, or one of the keys has no event; the output names it
`;

export function addErase(program: Command, runner: CommandRunner): void {
  withYes(withJson(withPipeline(program.command('erase'))))
    .description('delete the events of some keys for good, and record that this is no loss')
    .option('-k, --key <key>', 'a key, exactly as the events have it; repeat it for several', collect)
    .addOption(new Option('--keys-file <file>', 'the keys in this file, one on each line').conflicts('key'))
    .option('--dry-run', 'show the plan, and change nothing')
    .addHelpText('after', HELP)
    .action((options: EraseCommandOptions, command: Command) => {
      if ((options.key ?? options.keysFile) === undefined)
        command.error("error: required option '--key <key>' or '--keys-file <file>' not specified");
      return runner.run(
        options,
        { each: oneForAll, confirms: options.dryRun === true ? undefined : 'Erasing a key' },
        async (context, [pipeline]) => {
          try {
            return await erase(pipeline, options, context);
          } finally {
            await Promise.allSettled(context.configured.map((one) => one.stop()));
          }
        },
      );
    });
}

/** An erasure reaches every pipeline of its outbox. So if a key means the same in all of them, the first can erase it for all. */
function oneForAll([first, ...others]: Selection): Selection {
  for (const other of others) {
    const difference = differenceOf(first, other);
    if (difference !== null)
      throw new CliError(
        'CLI_PIPELINE',
        `A key may name different events in the pipelines ${first.name} and ${other.name}: ${difference}. Nothing was erased.`,
        `Name the pipeline whose keys you give with --pipeline: ${[first, ...others].map(({ name }) => name).join(', ')}. Its events are erased in every pipeline of its outbox.`,
      );
  }
  return [first];
}

/** The plan has the pipelines that the erasing one's stores know. Without `--pipeline`, success must mean that none was left out. */
function requireCovered({ keys, pipelines }: EraseReport, by: string, configured: readonly Pipeline[]): void {
  const left = configured.find(({ name }) => !pipelines.some((one) => one.name === name))?.name;
  if (keys.length === 0 || left === undefined) return;
  throw new CliError(
    'CLI_PIPELINE',
    `The pipeline ${left} has never run on this outbox, or has other stores than ${by}. Nothing was erased.`,
    `Erase the keys with --pipeline ${by}. If ${left} has run, then erase them with --pipeline ${left} too.`,
  );
}

async function erase(
  pipeline: Pipeline,
  options: EraseCommandOptions,
  { streams, configured }: CommandContext<unknown>,
): Promise<ExitCode> {
  const dryRun = options.dryRun === true;
  const abbreviations: string[] = [];
  const resolveKey: Pipeline['resolveKey'] = async (text, search) => {
    const key = await pipeline.resolveKey(text, search);
    if (key !== text) abbreviations.push(text);
    return key;
  };
  const keys = (await namedKeys({ resolveKey }, options)) ?? [];
  if (keys.length === 0)
    throw new CliError('CLI_FILE', 'The list of keys is empty.', 'Check the command that wrote the file.');
  // Without a question, the plan is part of the result. JSON has it anyway.
  const planStream = options.yes === true && options.json !== true ? streams.stdout : streams.stderr;
  const covered = options.pipeline === undefined ? configured : [];
  const report = withInvocation(
    await pipeline.erase({
      keys,
      dryRun,
      pipelines: configured,
      review: async (plan) => {
        requireCovered(plan, pipeline.name, covered);
        if (options.yes !== true || options.json !== true) await written(planStream, planText(plan));
        await confirm(question(plan), options.yes, streams);
      },
    }),
  );
  if (dryRun) requireCovered(report, pipeline.name, covered);
  await written(
    streams.stdout,
    options.json === true
      ? json({ pipeline: pipeline.name, dryRun, ...report })
      : resultText(report, pipeline.name, { dryRun, isAbbreviated: abbreviations.length > 0 }),
  );
  if (report.keys.length === 0) return exitCodes.fault;
  return report.remains.length + report.unknownKeys.length > 0 ? exitCodes.unknown : exitCodes.stopped;
}
