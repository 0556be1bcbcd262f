import { setTimeout as sleep } from 'node:timers/promises';
import type { PruneReport, Pipeline } from '@strandline/pipeline';
import { Option, type Command } from 'commander';
import { exitCodes } from '../process/exit-codes.js';
import { parseDuration, withJson, withPipeline, type PipelineFlags } from '../command-kit/options.js';
import type { CommandRunner } from '../command-kit/runner.js';
import { untilStopped } from '../process/signals.js';
import { writtenToReader, type Streams } from '../output/streams.js';
import { amount, printable, json } from '../output/text.js';

interface PruneCommandOptions extends PipelineFlags {
  /** Milliseconds. */
  readonly keep?: number;
  readonly dryRun?: true;
  readonly once?: true;
}

const HELP = `
Deletes outbox rows that are older than --keep and settled by every pipeline that reads the table. It uses short
transactions, and drops whole partitions where it can. The pipelines are found through the offset store, and may run
elsewhere. It prunes once a minute until SIGTERM or Ctrl-C, unless you pass --once.

Other settings come from the pipeline's prune option. You do not need this command if a running pipeline already prunes.

Exit codes:
  0    no old rows remain, or stopped by a signal
  1    failed, rows are held back, or another process is pruning
  2    invalid arguments or config
`;

export function addPrune(program: Command, runner: CommandRunner): void {
  withJson(withPipeline(program.command('prune')))
    .description('delete old outbox rows that every pipeline has settled')
    .addOption(
      new Option(
        '--keep <duration>',
        'keep rows newer than this, such as 12h or 7d; overrides prune.keep',
      ).argParser(parseDuration),
    )
    .option('--dry-run', 'count the rows that would be deleted, and change nothing')
    .option('--once', 'prune once and exit')
    .addHelpText('after', HELP)
    .action((options: PruneCommandOptions) =>
      runner.run(options, { allPipelines: true }, async ({ streams }, pipelines) =>
        (await prune(pipelines, options, streams, untilStopped())) ? exitCodes.stopped : exitCodes.fault,
      ),
    );
}

/** Milliseconds between rounds. */
const ROUND_INTERVAL = 60_000;

/**
 * Prunes the pipelines' outboxes once or repeatedly. Resolves with false if a single round could not finish its work.
 */
async function prune(
  pipelines: readonly Pipeline[],
  options: PruneCommandOptions,
  { stdout }: Streams,
  stop: AbortSignal,
): Promise<boolean> {
  const once = options.once === true || options.dryRun === true;
  for (;;) {
    let done = true;
    for (const pipeline of pipelines) {
      const report = await round(pipeline, options, stop);
      if (report === null) return true;
      done &&= report.outcome === 'done';
      const text =
        options.json === true
          ? json({ pipeline: pipeline.name, ...report })
          : pruneText(pipeline.name, report);
      if (!(await writtenToReader(stdout, text)) && !once) return true;
    }
    if (once) return done;
    await sleep(ROUND_INTERVAL, undefined, { signal: stop }).catch(() => undefined);
    if (stop.aborted) return true;
  }
}

/** Resolves with null if the signal aborts during the round. */
async function round(
  pipeline: Pipeline,
  { keep, dryRun }: PruneCommandOptions,
  signal: AbortSignal,
): Promise<PruneReport | null> {
  try {
    const report = await pipeline.prune({
      ...(keep === undefined ? {} : { keep }),
      ...(dryRun === undefined ? {} : { dryRun }),
      signal,
    });
    return signal.aborted ? null : report;
  } catch (error) {
    if (signal.aborted) return null;
    throw error;
  }
}

/** One line for the round's result, and one marked with ! for each obstacle. */
function pruneText(pipeline: string, { outcome, figures, survey }: PruneReport): string {
  const { outbox, oldest, heldBack, pauses, candidates } = figures;
  const lines = [`${pipeline}: ${outbox ?? 'outbox'}: ${doneText(figures, survey)}`];
  if (oldest !== null) lines.push(`the oldest row is from ${oldest}`);
  for (const [kind, times] of Object.entries(pauses))
    if (times > 0) lines.push(`paused ${amount(times, 'time')}: ${PAUSES[kind] ?? kind}`);
  if (outcome === 'elsewhere')
    lines.push('! another process is pruning this outbox: a running pipeline, or another prune command');
  if (outcome === 'heldBack' && candidates > 0) lines.push(`! ${amount(candidates, 'old row')} held back`);
  for (const { who, at, why } of heldBack) lines.push(`! ${who}${at === null ? '' : ` is at ${at}`}: ${why}`);
  return `${lines.map(printable).join('\n  ')}\n`;
}

const PAUSES: Readonly<Record<string, string>> = {
  replicas: 'replicas were behind',
  busy: 'the server was busy',
  locked: 'rows or the table were locked',
};

function doneText(
  { rowsDeleted, partitionsDropped, heldBack }: PruneReport['figures'],
  survey: PruneReport['survey'],
): string {
  if (survey === null)
    return `${amount(rowsDeleted, 'row')} deleted, ${amount(partitionsDropped, 'partition')} dropped`;
  const partitions =
    survey.partitions.length === 0 ? '' : `, including the partitions ${survey.partitions.join(', ')}`;
  // The survey counts old rows, whether or not every pipeline has settled them.
  const bound = heldBack.length > 0 && survey.rows > 0 ? 'at most ' : '';
  return `${bound}${amount(survey.rows, 'row')} would be deleted${partitions}`;
}
