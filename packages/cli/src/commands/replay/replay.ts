import { readThrown } from '@strandline/core';
import type { Pipeline, Replay, ReplayOptions, ReplaySummary } from '@strandline/pipeline';
import { confirm } from '../../command-kit/confirm.js';
import { resolveLogTarget } from '../../command-kit/log-target.js';
import { written, type Streams } from '../../output/streams.js';
import { commandHint, json, visible } from '../../output/text.js';
import {
  commandOf,
  selectionOf,
  type AnyCommandOptions,
  type RebuildCommandOptions,
  type ReplayCommandOptions,
} from './options.js';
import { ProgressLine, printOverProgress } from './progress.js';
import { planText, previewText, summaryText } from './summary.js';

/** `unknown`: it completed a range that the history does not cover, and the operator had not accepted that. */
export type ReplayOutcome = 'completed' | 'interrupted' | 'unknown';

/**
 * Runs a replay until it finishes or `stop` aborts. Progress and instructions go to stderr. The summary goes to
 * stdout, even if the replay fails.
 */
export async function replay(
  pipeline: Pipeline,
  options: ReplayCommandOptions,
  streams: Streams,
  stop: AbortSignal,
): Promise<ReplayOutcome> {
  const { from, to, type, allowIncomplete, fromTable } = options;
  const asked = {
    ...(await selectionOf(pipeline, options, streams)),
    ...(type !== undefined && { type }),
    ...(allowIncomplete && { allowIncomplete }),
    ...(fromTable && { fromTable }),
  };
  const hasSeveralKeys = (asked.keys ?? asked.keysChangedSince) !== undefined;
  const range = {
    from: await resolveLogTarget(from.target, pipeline, streams),
    to: await resolveLogTarget(to?.target ?? 'now', pipeline, streams),
  };
  let previewed = '';
  if (options.dryRun !== true) {
    // The preview of several keys would read all their events.
    if (!hasSeveralKeys) previewed = await previewedText(pipeline, { ...asked, ...range });
    streams.stderr.write(previewed);
    const held = asked.key === undefined ? 'all keys' : 'this key';
    const waits = hasSeveralKeys
      ? 'each selected key will wait while it is replayed'
      : `${held} will wait until the replay has finished`;
    const warning = asked.handler === undefined ? `Live events of ${waits}. ` : '';
    await confirm(
      `${warning}Call the handlers of ${pipeline.name} again for the events after ${from.text}, up to ${to?.text ?? 'now'}?`,
      options.yes,
      streams,
    );
  }
  const running = await start(pipeline, () => pipeline.replay({ ...asked, ...range }), { streams, stop });
  if (running === null) return interrupted(options, streams);
  const actual = previewText(running.status());
  if (actual !== previewed) streams.stderr.write(actual);
  return finish(running, options, streams);
}

/** Like `replay`. It first shows the plan, which is the result of a dry run. */
export async function rebuild(
  pipeline: Pipeline,
  options: RebuildCommandOptions,
  streams: Streams,
  stop: AbortSignal,
): Promise<ReplayOutcome> {
  const asked = await selectionOf(pipeline, options, streams);
  if (options.dryRun !== true) {
    const dryRun = await start(pipeline, () => pipeline.rebuild({ ...asked, dryRun: true }), {
      streams,
      stop,
    });
    const plan = await dryRun?.finished;
    if (plan?.state !== 'completed') return interrupted(options, streams);
    streams.stderr.write(planText(plan, options.handler));
    if (options.restart !== true && (await pipeline.offsets.load(plan.name)) !== null)
      streams.stderr.write(
        `Warning: ${plan.name} is unfinished. If it had other options, such as other keys, this command is refused. ` +
          'Otherwise this command continues it, and may not clear or deliver again what it has finished. ' +
          'If the handler has changed since, add --restart.\n',
      );
    const forKey = asked.key === undefined ? '' : ` for key ${visible(asked.key)}`;
    await confirm(`Rebuild the projection of ${pipeline.name}${forKey}?`, options.yes, streams);
  }
  const running = await start(pipeline, () => pipeline.rebuild(asked), { streams, stop });
  return running === null ? interrupted(options, streams) : finish(running, options, streams);
}

/** Null if `stop` aborts while it opens. A later abort interrupts it. */
async function start(
  pipeline: Pipeline,
  open: () => Promise<Replay>,
  { streams, stop }: { readonly streams: Streams; readonly stop: AbortSignal },
): Promise<Replay | null> {
  const onStop = (): void => {
    printOverProgress(
      `Interrupting the replay of ${pipeline.name}; waiting for running handlers.`,
      streams.stderr,
    );
    // `running.finished` reports the outcome, including any error.
    void pipeline.stop().catch(() => undefined);
  };
  stop.addEventListener('abort', onStop, { once: true });
  if (stop.aborted) onStop();
  const forget = (): void => {
    stop.removeEventListener('abort', onStop);
  };
  try {
    const running = await open();
    running.finished.then(forget, forget);
    return running;
  } catch (error) {
    if (!stop.aborted) throw error;
    return null;
  }
}

async function finish(running: Replay, options: AnyCommandOptions, streams: Streams): Promise<ReplayOutcome> {
  const progress = new ProgressLine(() => running.status(), streams.stderr);
  let summary: ReplaySummary;
  try {
    summary = await running.finished;
  } catch (error) {
    progress.end();
    await printSummary(running.summary(), options, streams);
    if (readThrown(error).code === 'REPLAY_EFFECTS_LOST')
      streams.stderr.write(`The replay must start over. Run:\n  ${commandOf(options)} --restart\n`);
    else printResumeCommand(options, streams);
    throw error;
  }
  progress.end();
  await printSummary(summary, options, streams);
  if (summary.state === 'completed')
    return summary.hasHistory && !summary.complete && options.allowIncomplete !== true
      ? 'unknown'
      : 'completed';
  return interrupted(options, streams);
}

function interrupted(options: AnyCommandOptions, streams: Streams): 'interrupted' {
  printResumeCommand(options, streams);
  return 'interrupted';
}

function printSummary(
  summary: ReplaySummary,
  options: AnyCommandOptions,
  { stdout }: Streams,
): Promise<void> {
  return written(stdout, options.json === true ? json(summary) : summaryText(summary));
}

function printResumeCommand(options: AnyCommandOptions, { stderr }: Streams): void {
  // A dry run saves no progress to resume from.
  if (options.dryRun === true) return;
  stderr.write(
    `While an unfinished replay holds keys, their live events wait. ${commandHint(options.pipeline, 'keys', 'list')} shows its holds.\n`,
  );
  stderr.write(`The replay is not finished. To resume it, run:\n  ${commandOf(options)}\n`);
}

/** Empty if the preview fails: the replay then reports the error itself, or resumes past the part that cannot be read. */
async function previewedText(pipeline: Pipeline, options: ReplayOptions): Promise<string> {
  return previewText(await pipeline.previewReplay(options).catch(() => ({})));
}
