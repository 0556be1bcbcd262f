import { MemoryState, type OffsetStore, type PipelineOffsets, type StateStore } from '@strandline/core';
import { withDeadline } from '@strandline/core/timing';
import type { PipelineConfig } from '../config/config.js';
import { PipelineError } from '../support/errors.js';
import { overlay } from '../support/overlay.js';
import { SILENT_LOG } from '../telemetry/logger.js';
import { SqlControls } from './sql-controls.js';
import { SqlInstances } from './sql-instances.js';

/** Milliseconds. A pause is needed most when the source is down. */
const SOURCE_TIMEOUT = 3_000;

type Parts = Pick<PipelineConfig, 'name' | 'logKeys' | 'source' | 'deadLetters'> & {
  readonly offsets: OffsetStore;
};

/** Decides where a pipeline keeps its pause, holds and instance reports. Throws `PIPELINE_CONFIG` if it has no place for them. */
export function routeState(parts: Parts): Pick<PipelineConfig, 'offsets' | 'offsetStore' | 'sqlControls'> {
  const { name: pipeline, offsets } = parts;
  const store = parts.deadLetters?.state?.();
  if (store === undefined) return { offsets: withoutTables(parts), offsetStore: offsets };
  const open = opener(store);
  const controls = new SqlControls({ pipeline, store, open, offsets, isOwned: () => isOwned(parts) });
  const instances = new SqlInstances(store.instances, open);
  return {
    offsets: withState(offsets, { controls, instances }),
    offsetStore: offsets,
    sqlControls: controls,
  };
}

export function withState(
  offsets: OffsetStore,
  { controls, instances }: Pick<PipelineOffsets, 'controls' | 'instances'>,
): PipelineOffsets {
  return overlay(offsets as PipelineOffsets, { controls, instances });
}

/** Memory is enough only for a test. With dead letters there may be other processes, and a pause must reach them. */
function withoutTables({ offsets, deadLetters, logKeys }: Parts): PipelineOffsets {
  // Holds and reports have keys, which `logKeys` keeps out of an offset store.
  const mayHaveKeys = logKeys === 'plain' || offsets.isVolatile === true;
  if (offsets.instances && offsets.controls && 'change' in offsets.controls && mayHaveKeys)
    return offsets as PipelineOffsets;
  if (deadLetters !== undefined)
    throw new PipelineError(
      'PIPELINE_CONFIG',
      `The dead-letter store ${deadLetters.name} has no method state(), so the pipeline has no place for its pause, holds and status reports.`,
      'Implement StateStore from strandline/adapter, or use deadLetters() from strandline.',
    );
  const memory = new MemoryState(() => performance.now());
  const run = <T>(_: string, work: () => T): Promise<T> => Promise.resolve(work());
  return withState(offsets, { controls: memory.controls(run), instances: memory.instances(run) });
}

/** Checks the tables before the first write, and again after a failure. */
function opener(store: StateStore): () => Promise<void> {
  let opened: Promise<void> | undefined;
  const open = async (): Promise<void> => {
    const problem = await store.open({ create: true });
    if (problem !== null) throw problem;
  };
  return () =>
    (opened ??= open().catch((error: unknown) => {
      opened = undefined;
      throw error;
    }));
}

async function isOwned({ name, source }: Parts): Promise<boolean> {
  const state = await withDeadline(
    SOURCE_TIMEOUT,
    (signal) => source.inspect({ pipeline: name, signal, log: SILENT_LOG }),
    () => new Error('the source did not answer'),
  ).catch(() => null);
  return state?.isOwned === true;
}
