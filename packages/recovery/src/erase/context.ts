import {
  KEEP_HISTORY,
  type DeadLetterStoreClient,
  type IdListStore,
  type Logger,
  type OutboxPruner,
  type RemedyLike,
} from '@strandline/core';
import {
  PipelineError,
  type CompleteHistory,
  type CompleteOutbox,
  type PipelineConfig,
} from '@strandline/delivery';
import { listsOf } from '../history/notes.js';
import { PipelineRegistry } from '../prune/registry.js';
import type { Replay } from '../replay/report/replay.js';
import type { RebuildOptions } from '../replay/request/options.js';

/** A pipeline whose config this process has, so that it can rebuild its keys. */
export interface Projection {
  readonly config: PipelineConfig;
  rebuild(options: RebuildOptions): Promise<Replay>;
}

export interface EraseRequest {
  readonly config: PipelineConfig;
  /** The erasing pipeline is among them. */
  readonly projections: readonly Projection[];
  readonly signal: AbortSignal;
  readonly log: Logger;
}

/** The ports of an erasure, with the optional methods that it needs. */
export interface EraseContext extends EraseRequest, AsyncDisposable {
  readonly store: CompleteHistory & Required<Pick<CompleteHistory, 'markErased' | 'removeContent'>>;
  readonly lists: IdListStore;
  readonly letters: DeadLetterStoreClient & Required<Pick<DeadLetterStoreClient, 'erase'>>;
  readonly pruner: OutboxPruner & Required<Pick<OutboxPruner, 'erasure'>>;
  readonly outbox: CompleteOutbox;
  readonly registry: PipelineRegistry;
}

/** Throws `PIPELINE_CONFIG` if the config has no history or no outbox table. This check needs no connection. */
export function requireErasable({ source, partitioned, history }: PipelineConfig): void {
  if (partitioned !== undefined || source.given.outbox === undefined || source.pruner === undefined)
    throw noTable(source.name);
  if (history === undefined)
    throw new PipelineError(
      'PIPELINE_CONFIG',
      'The pipeline has no history, in which an erasure is recorded.',
      KEEP_HISTORY,
    );
}

export async function openErasure(request: EraseRequest): Promise<EraseContext> {
  const { config, signal, log } = request;
  const { name: pipeline, source, offsets, deadLetters, history } = config;
  const [store, lists, letters] = [history?.store, listsOf(config), deadLetters?.desk()];
  let [outbox, pruner]: [CompleteOutbox | null, OutboxPruner | null] = [null, null];
  const close = async (): Promise<void> => {
    await Promise.all([letters?.close(), outbox?.close(), pruner?.[Symbol.asyncDispose]()]);
  };
  try {
    if (
      !has(store, 'markErased') ||
      !has(store, 'removeContent') ||
      !has(letters, 'erase') ||
      lists === undefined
    )
      throw new PipelineError(
        'PIPELINE_CONFIG',
        'The store in deadLetters does not support erasing.',
        'Use the built-in SQL store, or implement the optional methods for erasure in its ports.',
      );
    outbox = await source.outbox({ pipeline, signal, log });
    const settings = { keep: 0, createdAt: null, ignoreSlots: [], replicas: [], dryRun: true };
    pruner = (outbox && (await source.pruner?.({ pipeline, signal, log, ...settings }))) ?? null;
    if (outbox === null || !has(pruner, 'erasure')) throw noTable(source.name);
    const stores = {
      offsets,
      checkpoints: deadLetters?.checkpoints,
      keyMappings: deadLetters?.keyMappings?.(),
    };
    const registry = new PipelineRegistry({ ...stores, history: store, lists, setups: lists }, [pipeline]);
    return { ...request, store, lists, letters, pruner, outbox, registry, [Symbol.asyncDispose]: close };
  } catch (error) {
    await close();
    throw error;
  }
}

export function refusal(problem: string, remedy: RemedyLike, cause?: unknown): PipelineError {
  return new PipelineError('PIPELINE_ERASE', problem, remedy, cause === undefined ? {} : { cause });
}

function noTable(source: string): PipelineError {
  return new PipelineError(
    'PIPELINE_CONFIG',
    `The source ${source} has no outbox table whose rows can be erased.`,
    "Leave the key's events out with filter, and let the source's retention remove them.",
  );
}

function has<Port extends object, Name extends keyof Port>(
  port: Port | null | undefined,
  method: Name,
): port is Port & Required<Pick<Port, Name>> {
  return typeof port?.[method] === 'function';
}
