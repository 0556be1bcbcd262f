import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { getHeapStatistics } from 'node:v8';
import { bytesText, findingsOf, pass, warn, type Check, type Finding, type Verdict } from '@strandline/core';
import type { PipelineConfig } from '@strandline/delivery';
import { PRUNED_REBUILDS, rebuildsNeedRows } from './pruned-rebuilds.js';

interface PipelineFacts {
  readonly windowBytes: number;
  /** V8's heap limit for this process, in bytes. */
  readonly heapLimit: number;
  readonly prunes?: boolean;
}

/**
 * The window counts only the bytes of event text. Parsed payloads and the handlers' own objects come on top, so a
 * window of more than a quarter of the heap makes the process run out of memory in a backlog.
 */
const HEAP_PER_WINDOW = 4;

export const PIPELINE_CHECKS: readonly Check<PipelineFacts>[] = [
  {
    /** `window.bytes` is at most a quarter of this process's heap limit. */
    check: 'pipeline-window',
    why:
      'During a backlog the window fills up, and parsed payloads add ' +
      'to it. A process whose heap is too small crashes repeatedly.',
    judge: ({ windowBytes, heapLimit }: PipelineFacts): Verdict | null => {
      const found = `window.bytes ${bytesText(windowBytes)}, heap limit of this process ${bytesText(heapLimit)}`;
      return windowBytes * HEAP_PER_WINDOW <= heapLimit
        ? pass(found)
        : warn(
            found,
            `Set window: { bytes: ${String(Math.floor(heapLimit / HEAP_PER_WINDOW))} }, or run with NODE_OPTIONS=--max-old-space-size=${String(Math.ceil((windowBytes * HEAP_PER_WINDOW) / 1_048_576))}.`,
          );
    },
  },
];

const TEMPORARY_FILES: Check<PipelineFacts> = {
  /** With `history`, the temporary directory is writable. `verify` needs it for a large outbox. */
  check: 'pipeline-temporary-files',
  why: 'Verify and a repair compare the ids of a large outbox in temporary files.',
  judge: (): Verdict => {
    try {
      rmSync(mkdtempSync(path.join(tmpdir(), 'strandline-')), { recursive: true });
      return pass(`${tmpdir()} is writable`);
    } catch (error) {
      return warn(
        `cannot write to ${tmpdir()} (${(error as Error).message})`,
        'Set TMPDIR to a writable directory. In a container with a read-only root, mount a volume at /tmp.',
      );
    }
  },
};

const UNLOADED: Check<PipelineFacts> = {
  /** With `load`, reports that the handler's own checks were left out. */
  check: 'pipeline-load',
  why: 'This command does not boot the application, so it cannot check an inbox or a destination.',
  judge: ({ prunes }: PipelineFacts): Verdict =>
    warn(
      `the handler comes from load, and is not checked${prunes === true ? '; if load returns onReplayStart, pruning can end its rebuilds for good' : ''}`,
      "Run the checks on the console's health page, in the process that has the handler.",
    ),
};

const REBUILDS: Check<PipelineFacts> = {
  /** Warns of `prune` together with `onReplayStart` or `clearsOnRebuild`, unless the history keeps payloads for ten years or more. */
  check: 'pipeline-rebuilds',
  why: 'An event whose row is deleted and whose history has expired cannot be read again.',
  judge: (): Verdict => warn(PRUNED_REBUILDS.problem, PRUNED_REBUILDS.remedy),
};

/** The checks that need only the options and this process. */
export function diagnosePipeline({
  window,
  history,
  code,
  prune,
}: Pick<PipelineConfig, 'window' | 'history' | 'code' | 'prune'>): readonly Finding[] {
  const prunes = prune !== undefined;
  const facts = { prunes, windowBytes: window.bytes, heapLimit: getHeapStatistics().heap_size_limit };
  const optional = [
    ...(history === undefined ? [] : [TEMPORARY_FILES]),
    ...(code.current === null ? [UNLOADED] : []),
    ...(prunes && rebuildsNeedRows({ code, history }) ? [REBUILDS] : []),
  ];
  return findingsOf([...PIPELINE_CHECKS, ...optional], facts);
}
