import {
  advise,
  NEWER_FORMAT_REMEDY,
  newerFormatProblem,
  type Offset,
  type PositionRange,
  type ReplacedOffset,
  type SourceIdentity,
} from '@strandline/core';
import { z } from 'zod';
import { AFTER_DELETING, OffsetsError } from '../offsets-error.js';
import { changeOf, identitySchema, replacedSchema } from '../records.js';
import { format, type fields } from './scripts.js';

/**
 * The fields of an offset's hash; null or absent where it lacks one. `vacant` is `set` or `reset` if an operator has
 * changed the offset and no process has claimed it since. `replaced` holds the previous offset.
 */
export type OffsetHash = Readonly<
  Partial<Record<(typeof fields)[number] | 'vacant' | 'replaced', string | null>>
>;

const identity = json(identitySchema);
const completed = json(z.array(z.union([z.string(), z.tuple([z.string(), z.string()])])));
const counter = z
  .string()
  .regex(/^\d{1,16}$/)
  .transform(Number)
  .pipe(z.int());

const record = z.object({
  identity,
  watermark: z.string(),
  completed,
  epoch: counter,
  revision: counter,
  savedAt: z.string(),
});

const replaced = json(replacedSchema);

export function encodeReplaced(offset: Offset | null, replacedAt: string): string {
  return JSON.stringify({ offset: offset && changeOf(offset), replacedAt });
}

/** @throws OffsetsError `OFFSETS_CORRUPT` if this release cannot read the record. */
export function decodeReplaced(hash: OffsetHash, key: string, store: string): ReplacedOffset | null {
  if (hash.format !== format) throw unknownFormat(hash.format ?? '', key, store);
  if (hash.replaced === undefined || hash.replaced === null) return null;
  const parsed = replaced.safeParse(hash.replaced);
  if (!parsed.success) throw unreadableField('replaced', key, store);
  if (hash.vacant !== 'reset') return parsed.data;
  const epoch = counter.safeParse(hash.epoch);
  if (!epoch.success) throw unreadableField('epoch', key, store);
  return { ...parsed.data, resetEpoch: epoch.data };
}

export function encodeIdentity(identity: SourceIdentity): string {
  return JSON.stringify(identity);
}

/** A range of one event is stored as a single position. Most are, and thousands may be saved ten times a second. */
export function encodeCompleted(ranges: readonly PositionRange[]): string {
  return JSON.stringify(ranges.map(({ first, last }) => (first === last ? first : [first, last])));
}

/** @throws OffsetsError `OFFSETS_CORRUPT` if this release cannot read the record. */
export function decode(hash: OffsetHash, key: string, store: string): Offset {
  if (hash.format !== format) throw unknownFormat(hash.format ?? '', key, store);
  const parsed = record.safeParse(hash);
  if (!parsed.success) {
    throw unreadableField(String(parsed.error.issues[0]?.path[0] ?? 'format'), key, store);
  }
  return {
    ...parsed.data,
    completed: parsed.data.completed.map((run) =>
      typeof run === 'string' ? { first: run, last: run } : { first: run[0], last: run[1] },
    ),
  };
}

export function wrongType(type: string, key: string, store: string): OffsetsError {
  return new OffsetsError(
    'OFFSETS_CORRUPT',
    `The key ${key} at ${store} should be a hash of the offset store, but it is a ${type}.`,
    'Another application uses this key. Choose another keyPrefix, or delete the key.',
  );
}

export function unknownFormat(found: string, key: string, store: string): OffsetsError {
  if (/^\d{1,9}$/.test(found) && Number(found) > Number(format)) {
    const problem = newerFormatProblem(`the key ${key} at ${store}`, `format "${found}"`, `format ${format}`);
    return new OffsetsError('OFFSETS_CORRUPT', problem, NEWER_FORMAT_REMEDY);
  }
  const what =
    found === '' ? 'holds no offset' : `holds an offset of format ${JSON.stringify(found.slice(0, 20))}`;
  return new OffsetsError(
    'OFFSETS_CORRUPT',
    `The key ${key} at ${store} ${what}; this version of Strandline reads format ${format}.`,
    'Run the release that wrote it, or choose another keyPrefix. Do not delete the key until you know where the ' +
      'pipeline should start.',
  );
}

export function unreadableField(field: string, key: string, store: string): OffsetsError {
  return new OffsetsError(
    'OFFSETS_CORRUPT',
    `The offset in key ${key} at ${store} is damaged: cannot read its field ${field}.`,
    advise`Restore the key from a Redis backup, or delete it. ${AFTER_DELETING}`,
  );
}

type JsonText<T extends z.ZodType> = z.ZodPipe<z.ZodPipe<z.ZodString, z.ZodTransform<unknown, string>>, T>;

/** A schema for a string that contains JSON. */
export function json<T extends z.ZodType>(schema: T): JsonText<T> {
  const text = z.string().transform((value, context): unknown => {
    try {
      return JSON.parse(value);
    } catch {
      context.addIssue({ code: 'custom', message: 'not JSON' });
      return z.NEVER;
    }
  });
  return text.pipe(schema);
}
