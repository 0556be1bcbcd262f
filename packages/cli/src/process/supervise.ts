import type { Logger } from '@strandline/core';
import type { Pipeline } from '@strandline/pipeline';
import { CliError } from '../errors.js';
import { amount } from '../output/text.js';

/** A pipeline that could not start, or had to stop. */
export interface Failure {
  readonly pipeline: string;
  readonly error: unknown;
}

interface Supervision {
  readonly pipelines: readonly Pipeline[];
  /** Aborts to make all pipelines drain and stop. Its reason is logged. */
  readonly stop: AbortSignal;
  readonly log: Logger;
}

/**
 * Runs pipelines until all have stopped, and returns the failures. When one fails the others are drained, because a
 * process that runs only some of its pipelines would still look healthy.
 */
export async function supervise({ pipelines, stop, log }: Supervision): Promise<readonly Failure[]> {
  if (stop.aborted) return [];
  const failures: Failure[] = [];
  let isStopping = false;
  let stopped: Promise<unknown> = Promise.resolve();
  const stopAll = (): void => {
    if (isStopping) return;
    isStopping = true;
    stopped = Promise.all(pipelines.map((pipeline) => pipeline.stop()));
  };
  stop.addEventListener('abort', () => {
    log.info({ reason: String(stop.reason) }, 'stopping: waiting for running handlers');
    stopAll();
  });

  const runs = pipelines.map((pipeline) => ({
    pipeline,
    // A config that boots the application may have started it.
    started: ['starting', 'running', 'standby'].includes(
      (pipeline.status() as { state: string } | undefined)?.state ?? '',
    )
      ? Promise.resolve()
      : pipeline.start(),
  }));
  const up = Promise.all(runs.map(({ started }) => started));
  up.then(
    () => {
      if (!isStopping) log.info({}, readyLine(pipelines));
    },
    () => undefined, // each failure is reported below
  );
  const watch = async ({ pipeline, started }: (typeof runs)[number]): Promise<void> => {
    try {
      await Promise.all([started, pipeline.finished]);
      refuseUnsaved(pipeline);
    } catch (error) {
      failures.push({ pipeline: pipeline.name, error });
      if (pipelines.length > 1 && !isStopping)
        log.warn({ failed: pipeline.name }, 'a pipeline failed; stopping the others');
      stopAll();
    }
  };
  await Promise.all(runs.map(watch));
  await stopped;
  return failures;
}

function refuseUnsaved(pipeline: Pipeline): void {
  const unsaved = pipeline.totals().unsavedAtStop;
  if (unsaved === 0) return;
  throw new CliError(
    'CLI_UNSAVED',
    `The final offset was not saved, so the next start can deliver up to ${amount(unsaved, 'event')} again.`,
    'No event is lost. The log names the cause. If it persists, fix it before you start again.',
  );
}

function readyLine(pipelines: readonly Pipeline[]): string {
  const waiting = pipelines.filter((pipeline) => pipeline.status().notOpened !== null);
  const open = pipelines.filter((pipeline) => !waiting.includes(pipeline));
  const standby = open.filter((pipeline) => pipeline.status().state === 'standby');
  const running = open.filter((pipeline) => !standby.includes(pipeline));
  const names = (some: readonly Pipeline[]): string => some.map(({ name }) => name).join(', ');
  const parts = [
    ...(running.length === 0 ? [] : [`running ${names(running)}`]),
    ...(standby.length === 0 ? [] : [`standing by for ${names(standby)} until the current owner stops`]),
    ...(waiting.length === 0 ? [] : [`${names(waiting)} cannot deliver yet, and will keep trying`]),
  ];
  return `ready: ${parts.join('; ')}`;
}
