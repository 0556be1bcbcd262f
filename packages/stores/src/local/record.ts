import {
  advise,
  NEWER_FORMAT_REMEDY,
  newerFormatProblem,
  type Offset,
  type OffsetChange,
  type RemedyLike,
  type ReplacedOffset,
} from '@strandline/core';
import { z } from 'zod';
import { AFTER_DELETING, OffsetsError } from '../offsets-error.js';
import { changeOf, changeSchema, replacedSchema } from '../records.js';

export const format = 1;

const counter = z.int().min(0);
const head = z.object({ format: z.literal(format), pipeline: z.string() });
const record = z.object({
  ...head.shape,
  ...changeSchema.shape,
  epoch: counter,
  revision: counter,
  savedAt: z.string(),
  vacant: z.literal(true).optional(),
});
const resetRecord = z.object({ ...head.shape, reset: z.literal(true), epoch: counter });
const replacedRecord = z.object({ ...head.shape, ...replacedSchema.shape });

/** The contents of an epoch's offset file. */
interface OffsetFile {
  /** Null after a reset: the pipeline starts as if it had never run. */
  readonly offset: Offset | null;
  /** An operator has set the offset and no process has claimed it since, so any commit comes from a former owner. */
  readonly vacant: boolean;
}

export function encode(pipeline: string, { identity, watermark, completed, ...own }: Offset): string {
  return line({ format, pipeline, identity, watermark, completed, ...own });
}

/** Encodes an offset, or a reset, that has no owner. */
export function encodeVacant(
  pipeline: string,
  epoch: number,
  by: OffsetChange | null,
  savedAt: string,
): string {
  if (by === null) return line({ format, pipeline, reset: true, epoch });
  return line({ format, pipeline, ...changeOf(by), epoch, revision: 0, savedAt, vacant: true });
}

export function encodeReplaced(pipeline: string, offset: OffsetChange | null, replacedAt: string): string {
  return line({ format, pipeline, offset: offset === null ? null : changeOf(offset), replacedAt });
}

/**
 * @param file used only in messages
 * @throws OffsetsError `OFFSETS_CORRUPT` if this release cannot read the file, or it belongs to another pipeline.
 */
export function decode(text: string, pipeline: string, file: string): OffsetFile {
  const value = parse(text, file);
  if ((value as { reset?: unknown } | null)?.reset !== undefined) {
    validateRecord(resetRecord, value, pipeline, file);
    return { offset: null, vacant: true };
  }
  const { identity, watermark, completed, epoch, revision, savedAt, vacant } = validateRecord(
    record,
    value,
    pipeline,
    file,
  );
  return {
    offset: { identity, watermark, completed, epoch, revision, savedAt },
    vacant: vacant === true,
  };
}

/** Returns the name of the pipeline in an offset file. @throws OffsetsError `OFFSETS_CORRUPT` */
export function pipelineOf(text: string, file: string): string {
  const named = z.object({ pipeline: z.string() }).safeParse(parse(text, file));
  if (named.success) return named.data.pipeline;
  throw corrupt(file, 'is damaged (field pipeline)', RESTORE_REMEDY);
}

/** The error for an offset file that is in another pipeline's directory. */
export function misplaced(pipeline: string, file: string): OffsetsError {
  return corrupt(
    file,
    `belongs to pipeline ${JSON.stringify(pipeline)}, but is in another pipeline's directory`,
    RESTORE_REMEDY,
  );
}

/** Decodes the file that holds the offset that was last replaced. */
export function decodeReplaced(text: string, pipeline: string, file: string): ReplacedOffset {
  const { offset, replacedAt } = validateRecord(replacedRecord, parse(text, file), pipeline, file);
  return { offset, replacedAt };
}

/** Validates a parsed file against its schema, and checks that it belongs to this pipeline. */
export function validateRecord<T extends { readonly pipeline: string }>(
  schema: z.ZodType<T>,
  value: unknown,
  pipeline: string,
  file: string,
): T {
  const parsed = schema.safeParse(value);
  if (!parsed.success) {
    const field = [...(parsed.error.issues[0]?.path ?? [])].join('.');
    throw corrupt(file, `is damaged${field && ` (${field})`}`, RESTORE_REMEDY);
  }
  if (parsed.data.pipeline !== pipeline) {
    const owner = JSON.stringify(parsed.data.pipeline);
    throw corrupt(file, `belongs to pipeline ${owner}, not to ${JSON.stringify(pipeline)}`, RESTORE_REMEDY);
  }
  return parsed.data;
}

const RESTORE_REMEDY = advise`Restore the file from a backup, or delete it. ${AFTER_DELETING}`;

/** @throws OffsetsError `OFFSETS_CORRUPT` for text that is not JSON, or has a newer format. */
export function parse(text: string, file: string): unknown {
  const value = parseJson(text, file);
  refuseNewer(value, file);
  return value;
}

/** A damaged file may be deleted. @throws OffsetsError `OFFSETS_CORRUPT` for one of a newer format. */
export function checkDeletable(text: string, file: string): void {
  try {
    refuseNewer(JSON.parse(text), file);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
}

function refuseNewer(value: unknown, file: string): void {
  const found = (value as { format?: unknown } | null)?.format;
  if (typeof found === 'number' && found > format) {
    const problem = newerFormatProblem(
      `the file ${file}`,
      `format ${String(found)}`,
      `format ${String(format)}`,
    );
    throw new OffsetsError('OFFSETS_CORRUPT', problem, NEWER_FORMAT_REMEDY);
  }
}

function parseJson(text: string, file: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw corrupt(
      file,
      text === '' ? 'is empty' : 'is not valid JSON: it was truncated or overwritten',
      RESTORE_REMEDY,
    );
  }
}

function corrupt(file: string, problem: string, remedy: RemedyLike): OffsetsError {
  return new OffsetsError('OFFSETS_CORRUPT', `The file ${file} ${problem}.`, remedy);
}

export function line(value: unknown): string {
  return `${JSON.stringify(value)}\n`;
}
