import {
  type Bookmark,
  type Controls,
  type DeadLetterCounts,
  type InstanceReport,
  type LogState,
  type Offset,
  type StrandlineError,
  type WaitingKey,
} from '@strandline/core';
import { internalsOf, isRefusedLogin, type Pipeline, type Standing } from '@strandline/pipeline';
import { createLog } from '../output/log.js';
import { query, valueOf, type QueryResult } from './query.js';

/**
 * Milliseconds. The Redis store gives up a connection after five seconds. Only then does it name the cause, and do the
 * reports and holds come from the SQL store alone.
 */
const OFFSETS_TIMEOUT = 8_000;

/** Milliseconds. A start may watch the offset for eight seconds before its other checks. */
const START_TIMEOUT = 20_000;

/** The most waiting keys whose causes `status` counts. It says how many it has left out. */
export const COUNTED_KEYS = 5_000;

/** The state of a pipeline as its stores and its source report it. */
export interface PipelineSnapshot {
  readonly pipeline: string;
  /** Milliseconds since the epoch. */
  readonly at: number;
  readonly offset: QueryResult<Offset | null>;
  /** Null or absent if the source has no place, or cannot be asked. */
  readonly standing?: Standing | null;
  /** Null or absent unless the pipeline is stopped, and a start would not continue from its offset. */
  readonly refusal?: StrandlineError | null;
  readonly instances: QueryResult<readonly InstanceReport[]>;
  /** When an operator last changed the offset. Read only if a process has failed. */
  readonly replacedAt?: string | undefined;
  readonly bookmarks: QueryResult<readonly Bookmark[]>;
  readonly controls: QueryResult<Controls>;
  readonly log: QueryResult<LogState>;
  /** Null if the pipeline has no dead-letter store. */
  readonly letters: QueryResult<DeadLetterCounts> | null;
  /** Keys that wait for an operator or a scheduled retry; null or absent when it is not known. */
  readonly parkedKeys?: number | null;
  /** Some of the keys that have dead letters; null or absent when they are not known. */
  readonly stored?: readonly WaitingKey[] | null;
}

/** Queries the offset store, the source and the dead-letter table concurrently. Read-only. */
export async function collectState(pipeline: Pipeline, waitingKeys?: number): Promise<PipelineSnapshot> {
  const { name, offsets, source, deadLetters } = pipeline;
  const [offset, instances, bookmarks, controls, log, letters, parked, waiting, standing] = await Promise.all(
    [
      query(() => offsets.load(name), OFFSETS_TIMEOUT),
      query(() => offsets.instances.list(name), OFFSETS_TIMEOUT),
      query(() => offsets.bookmarks.list(name), OFFSETS_TIMEOUT),
      query(() => offsets.controls.load(name), OFFSETS_TIMEOUT),
      query((signal) => source.inspect({ pipeline: name, signal, log: createLog('silent') })),
      deadLetters === null ? null : query(() => deadLetters.counts()),
      query(async () => deadLetters?.parkedKeys()),
      query(async () => deadLetters?.waitingKeys(undefined, waitingKeys)),
      query(async () => internalsOf(pipeline)?.standing?.(), START_TIMEOUT),
    ],
  );
  const hasFailed = valueOf(instances)?.some(({ state }) => state === 'failed') === true;
  const replaced = hasFailed ? valueOf(await query(() => offsets.replaced(name))) : null;
  const parkedKeys = valueOf(parked) ?? null;
  const stored = valueOf(waiting) ?? null;
  return {
    pipeline: name,
    at: Date.now(),
    offset,
    standing: valueOf(standing) ?? null,
    instances,
    replacedAt: replaced?.replacedAt,
    bookmarks,
    controls,
    log,
    letters,
    parkedKeys,
    stored,
  };
}

/** For `status`: also finds out whether a stopped pipeline could start. */
export async function collectStatus(pipeline: Pipeline): Promise<PipelineSnapshot> {
  const state = await withoutUnmadeTables(pipeline, await collectState(pipeline, COUNTED_KEYS));
  const isActive = valueOf(state.instances)?.some((one) => ['running', 'standby'].includes(one.state));
  const isDown = 'error' in state.log && state.log.error.code?.endsWith('_UNREACHABLE') === true;
  const isStopped = isActive === false && !isDown && valueOf(state.log)?.isOwned !== true;
  const isLockedOut = 'error' in state.log && isRefusedLogin(state.log.error.code);
  const hasFailed = valueOf(state.instances)?.some((one) => one.state === 'failed');
  return isStopped || isLockedOut ? { ...state, refusal: await startRefusalOf(pipeline, hasFailed) } : state;
}

/** The first start creates the dead-letter tables, so until then they are missing only if it could not. */
async function withoutUnmadeTables(pipeline: Pipeline, state: PipelineSnapshot): Promise<PipelineSnapshot> {
  const { offset, letters } = state;
  const isMissing = letters !== null && 'error' in letters && letters.error.code === 'LETTERS_SCHEMA';
  if (!isMissing || valueOf(offset) !== null || 'error' in offset) return state;
  const findings = valueOf(await query(async () => pipeline.deadLetters?.diagnose()));
  return findings?.some(({ result }) => result === 'fail') === false ? { ...state, letters: null } : state;
}

/** Null also if it cannot be found out. */
export async function startRefusalOf(pipeline: Pipeline, hasFailed = false): Promise<StrandlineError | null> {
  const ask = async (signal: AbortSignal): Promise<StrandlineError | null | undefined> =>
    internalsOf(pipeline)?.startRefusal(signal, hasFailed);
  return valueOf(await query(ask, START_TIMEOUT)) ?? null;
}
