import { durationText } from '@strandline/core';
import {
  firstResolved,
  storyOf,
  type HistoryCoverage,
  type KeyStory,
  type Pipeline,
} from '@strandline/pipeline';
import { Option, type Command } from 'commander';
import { parseLimit, withJson, withPipeline, type PipelineFlags } from '../../command-kit/options.js';
import type { CommandContext, CommandRunner, Selection } from '../../command-kit/runner.js';
import { explainKeys, UNRECORDED } from '../../inspect/explain-keys.js';
import { describeError } from '../../output/print-error.js';
import { written } from '../../output/streams.js';
import { amount, commandHint, table, json } from '../../output/text.js';
import { exitCodes, type ExitCode } from '../../process/exit-codes.js';
import { requireCapability } from '../../config/capabilities.js';
import { storyText } from './story-text.js';

interface HistoryOptions extends PipelineFlags {
  readonly key?: string;
  readonly limit?: number;
}

const HELP = `
With --key, lists the events of that key in commit order, and beside each what every pipeline has done with it. An event
that has failed or waited in the dead-letter table also has its attempts, its last error and what operators have done.
Without --key, lists the ranges of the log that are recorded. It changes nothing, and the pipelines need not be running.

  pending     waits for its turn, or its key is held or halted
  retrying    has failed, and will be tried again
  parked      waits in the dead-letter table for an operator or a scheduled retry
  delivered   the handler has succeeded, at the time shown (UTC, right to a few seconds)
  ignored     a route has passed it over, and no delivery is recorded
  filtered    the pipeline's filter has dropped it
  skipped     given up, and can still be retried
  discarded   given up for good
  erased      by strandline erase

An event is recorded a few seconds after it has failed, or after it or any later event has settled. "not recorded" means that
it precedes that pipeline's history. Its type and group come from its dead letter, the history's payloads or its outbox row.
If that row is deleted, changed or unreadable, the list says so. A row that was read from the table, as in a repair, has
committed before the time shown.

--json adds each event's position. With several pipelines, each event has the list "consumers", as in GET /api/v1/history.

Exit codes:
  0    success, even if the key has no events
  1    failed, for at least one pipeline
  2    invalid arguments, or the config has no history
`;

export function addHistory(program: Command, runner: CommandRunner): void {
  withJson(withPipeline(program.command('history')))
    .description('show what has happened to the events of a key')
    .option('-k, --key <key>', 'the event key')
    .addOption(
      new Option(
        '--limit <count>',
        'maximum number of events, counted from the newest (default: 100)',
      ).argParser(parseLimit),
    )
    .addHelpText('after', HELP)
    .action(({ key, ...options }: HistoryOptions) =>
      key === undefined
        ? runner.run(options, { needs: 'history' }, async ({ client, pipeline, streams }) => {
            const coverage = await client.coverage();
            await written(
              streams.stdout,
              options.json === true ? json({ pipeline, ...coverage }) : coverageText(pipeline, coverage),
            );
          })
        : runner.run(options, { allPipelines: true }, (context, pipelines) =>
            tell(pipelines, key, options, context),
          ),
    );
}

async function tell(
  pipelines: Selection,
  typed: string,
  { limit, json: isJson, verbose: isVerbose }: HistoryOptions,
  { streams: { stdout, stderr } }: CommandContext<unknown>,
): Promise<ExitCode> {
  const verbose = isVerbose === true;
  const lacking = pipelines.filter(({ history }) => history === null);
  for (const pipeline of lacking)
    try {
      requireCapability(pipeline, 'history');
    } catch (error) {
      stderr.write(describeError(error, { verbose, pipeline: pipeline.name, json: isJson }));
    }
  if (lacking.length === pipelines.length) return exitCodes.usage;
  const key = await firstResolved(pipelines.map((pipeline) => pipeline.resolveKey(typed)));
  const story = await storyOf(pipelines, key, limit);
  for (const { pipeline, error } of story.failures)
    stderr.write(describeError(error, { where: `pipeline ${pipeline}`, verbose, pipeline, json: isJson }));
  if (story.pipelines.length > 0)
    await written(
      stdout,
      isJson === true ? json(jsonOf(story, pipelines)) : storyText(story) + (await waitsOf(story, pipelines)),
    );
  if (story.failures.length > 0) return exitCodes.fault;
  return lacking.length > 0 ? exitCodes.usage : exitCodes.stopped;
}

/** With one pipeline, an event has that pipeline's outcome itself, as in `history.ofKey`. The errors are on stderr. */
function jsonOf({ failures, ...story }: KeyStory, [{ name }, ...others]: Selection): object {
  if (others.length > 0) return { ...story, failures: failures.map(({ pipeline }) => ({ pipeline })) };
  const events = story.events.map(({ consumers: [own], ...event }) => ({
    ...event,
    ...own,
    pipeline: undefined,
  }));
  return { pipeline: name, key: story.key, events, more: story.more };
}

/** Why the key waits, and what to do about it, in each pipeline in which it does. */
async function waitsOf(
  { key, events, pipelines: read }: KeyStory,
  pipelines: readonly Pipeline[],
): Promise<string> {
  const explained = pipelines
    .filter(({ name }) => read.includes(name))
    .map(async (pipeline) => {
      const { name } = pipeline;
      const isPending = events.some(({ consumers }) =>
        consumers.some(
          (one) => one.pipeline === name && (one.state === 'pending' || one.state === 'retrying'),
        ),
      );
      return { name, text: await explainKeys(pipeline)([key], isPending || 'maybe') };
    });
  const waits = (await Promise.all(explained)).filter(({ text }) => text !== '');
  if (pipelines.length === 1) return waits.map(({ text }) => `\n${text}`).join('');
  const { unsure = [], sure = [] } = Object.groupBy(waits, ({ text }) =>
    text.startsWith(UNRECORDED) ? 'unsure' : 'sure',
  );
  const names = unsure.map(({ name }) => name).join(', ');
  return (
    sure.map(({ name, text }) => `\n${name}: ${text}`).join('') +
    (names === '' ? '' : `\n${UNRECORDED} in ${names}. ${commandHint(undefined, 'status')} says why.\n`)
  );
}

function coverageText(pipeline: string, { retention, payloads, ranges }: HistoryCoverage): string {
  const rows = ranges.map(({ since, after, through }) => [since ?? 'the first start', after, through]);
  const list = rows.length === 0 ? '' : table([['SINCE', 'AFTER', 'THROUGH'], ...rows]);
  const kept = `kept for ${durationText(retention / 1_000)}, ${payloads ? 'with' : 'without'} payloads`;
  return `${list}${pipeline}: ${amount(ranges.length, 'range')} recorded, ${kept}\n`;
}
