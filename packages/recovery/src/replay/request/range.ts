import {
  NEWER_FORMAT_REMEDY,
  newerFormatProblem,
  type Offset,
  type Position,
  type SourceIdentity,
} from '@strandline/core';
import { PipelineError } from '@strandline/delivery';
import { z } from 'zod';
import type { ReplayMode, ReplayRequest } from './options.js';

/**
 * A replay's range. It is stored with the replay's offset, so that an interrupted replay resumes with the same range.
 */
export interface ReplayRange {
  /** The request in its canonical form: `{"from":"time:…","to":"now",…}`. */
  readonly asked: string;
  /** Reading begins after this position. */
  readonly after: Position;
  /** Reading ends at this position, inclusive. */
  readonly until: Position;
  /** If set, reading also ends before the first transaction that committed at this time or later. */
  readonly before: string | null;
  /** Distinguishes this run from others of the same name. Absent if an older release began it. */
  readonly run?: string | undefined;
  /** Sentences that say which events the range lacks. */
  readonly omissions?: readonly string[];
  /** The server of the SQL store when the replay began. */
  readonly server?: string | undefined;
  /** Absent if a release up to 0.7.0 began the run. */
  readonly mode?: ReplayMode | undefined;
}

/** The further fields of a replay's identity in the offset store. The range itself allows no further members. */
const FIELD = 'replay';
const OMISSIONS_FIELD = 'replayOmissions';
const SERVER_FIELD = 'replayServer';
const MODE_FIELD = 'replayMode';
const FIELDS = [FIELD, OMISSIONS_FIELD, SERVER_FIELD, MODE_FIELD];

const schema = z.strictObject({
  asked: z.string(),
  after: z.string(),
  until: z.string(),
  before: z.string().nullable(),
  run: z.string().optional(),
});

/** The first format has no version field; any later one must have it. */
const newerSchema = z.object({ version: z.int().gt(1) });

/** Adds a replay's range to the log's identity. */
export function withRange(
  identity: SourceIdentity,
  { omissions = [], server, mode, ...range }: ReplayRange,
): SourceIdentity {
  return {
    ...identity,
    [FIELD]: JSON.stringify(range),
    ...(server !== undefined && { [SERVER_FIELD]: server }),
    ...(mode !== undefined && { [MODE_FIELD]: mode }),
    ...(omissions.length > 0 && { [OMISSIONS_FIELD]: omissions.join('\n') }),
  };
}

export function withoutRange(identity: SourceIdentity): SourceIdentity {
  return Object.fromEntries(Object.entries(identity).filter(([name]) => !FIELDS.includes(name)));
}

/** The mode to store with the range of this request. */
export function storedMode({ mode, former }: ReplayRequest): ReplayMode | undefined {
  return former === undefined ? mode : undefined;
}

export function isReplayOffset({ identity }: Offset): boolean {
  return identity[FIELD] !== undefined;
}

/** Throws `REPLAY_NAME` when the offset is not a replay's. */
export function savedRange({ identity }: Offset, name: string): ReplayRange {
  const saved = identity[FIELD];
  if (saved === undefined) throw notAReplay(name);
  const value = jsonOf(saved);
  const newer = newerSchema.safeParse(value);
  if (newer.success) {
    const problem = newerFormatProblem(
      `the range of the replay ${name}`,
      `version ${String(newer.data.version)}`,
      'version 1',
    );
    throw new PipelineError('REPLAY_NAME', problem, NEWER_FORMAT_REMEDY);
  }
  const result = schema.safeParse(value);
  if (!result.success) throw notAReplay(name);
  const omissions = identity[OMISSIONS_FIELD]?.split('\n');
  const server = identity[SERVER_FIELD];
  const mode = (['replay', 'rebuild'] as const).find((one) => one === identity[MODE_FIELD]);
  return {
    ...result.data,
    ...(omissions && { omissions }),
    ...(server !== undefined && { server }),
    ...(mode && { mode }),
  };
}

function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

function notAReplay(name: string): PipelineError {
  return new PipelineError(
    'REPLAY_NAME',
    `The name ${name} is taken by an offset that does not belong to a replay, probably a pipeline's.`,
    'Give the replay another name with as (--as).',
  );
}
