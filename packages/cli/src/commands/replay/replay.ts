import { readThrown } from '@strandline/core';
import type { Pipeline, RebuildOptions, Replay, ReplaySummary } from '@strandline/pipeline';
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
import { planText, summaryText } from './summary.js';

/** `unknown`: it completed a range that may lack events, and the operator had not accepted that. */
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
  const { from, to, type } = options;
  const asked = {
    ...(await selectionOf(pipeline, options, streams)),
    ...(type !== undefined && { type }),
    from: await resolveLogTarget(from.target, pipeline, streams),
    to: await resolveLogTarget(to?.target ?? 'now', pipeline, streams),
  };
  const question = `Call the handlers of ${pipeline.name} again for the events after ${from.text}, up to ${to?.text ?? 'now'}?`;
  const open = (step: Step): Promise<Replay> => pipeline.replay({ ...asked, ...step });
  return planAndRun(pipeline, open, question, options, { streams, stop });
}

/** Like `replay`. */
export async function rebuild(
  pipeline: Pipeline,
  options: RebuildCommandOptions,
  streams: Streams,
  stop: AbortSignal,
): Promise<ReplayOutcome> {
  const asked = await selectionOf(pipeline, options, streams);
  const question = `Rebuild the projection of ${pipeline.name}${asked.key === undefined ? '' : ` for key ${visible(asked.key)}`}?`;
  const open = (step: Step): Promise<Replay> => pipeline.rebuild({ ...asked, ...step });
  return planAndRun(pipeline, open, question, options, { streams, stop });
}

type Step = Pick<RebuildOptions, 'dryRun' | 'plan'>;

/** Shows the plan, which is the result of a dry run, and carries out that plan once it is confirmed. */
async function planAndRun(
  pipeline: Pipeline,
  open: (step: Step) => Promise<Replay>,
  question: string,
  options: AnyCommandOptions,
  io: { readonly streams: Streams; readonly stop: AbortSignal },
): Promise<ReplayOutcome> {
  const { streams } = io;
  const dryRun = await start(pipeline, () => open({ dryRun: true }), io);
  if (dryRun === null) return interrupted(options, streams);
  if (options.dryRun === true) return finish(dryRun, options, streams);
  const summary = await dryRun.finished;
  const { plan } = summary;
  if (plan === undefined) return interrupted(options, streams);
  streams.stderr.write(planText(summary, options.handler));
  await confirm(question, options.yes, streams);
  const running = await start(pipeline, () => open({ plan }), io);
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
    else if (readThrown(error).code !== 'REPLAY_REFUSED') printResumeCommand(options, streams);
    throw error;
  }
  progress.end();
  await printSummary(summary, options, streams);
  // --allow-incomplete accepts a range that lacks events, and not a key that an inbox has refused.
  if (summary.state === 'completed' && (summary.inbox?.refusedKeys ?? 0) > 0) return 'unknown';
  // `--allow-incomplete` accepts missing events, and not a key that a rebuild leaves as it is.
  if (summary.state === 'completed' && summary.mode === 'rebuild' && summary.leftOut !== undefined)
    return 'unknown';
  if (summary.state === 'completed')
    return summary.complete || options.allowIncomplete === true ? 'completed' : 'unknown';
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
  return written(stdout, options.json === true ? json(summary) : summaryText(summary, options.handler));
}

function printResumeCommand(options: AnyCommandOptions, { stderr }: Streams): void {
  // A dry run saves no progress to resume from.
  if (options.dryRun === true) return;
  stderr.write(
    `While an unfinished replay holds keys, their live events wait. ${commandHint(options.pipeline, 'keys', 'list')} shows its holds.\n`,
  );
  stderr.write(`The replay is not finished. To resume it, run:\n  ${commandOf(options)}\n`);
}
