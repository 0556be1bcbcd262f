import {
  advise,
  NEWER_FORMAT_REMEDY,
  newerFormatProblem,
  strandline,
  type Offset,
  type OffsetChange,
} from '@strandline/core';
import { PipelineError } from '@strandline/delivery';
import { z } from 'zod';

const record = z.object({
  format: z.literal('strandline-offset'),
  version: z.literal(1),
  pipeline: z.string(),
  exportedAt: z.string(),
  identity: z.record(z.string(), z.string()),
  watermark: z.string(),
  completed: z.array(z.object({ first: z.string(), last: z.string() })),
});

/** What the command exports from a config with several pipelines. */
const several = z.object({ pipelines: z.array(z.looseObject({ pipeline: z.string() })) });

const newerRecord = z.object({ format: record.shape.format, version: z.int().gt(1) });

/** Serializes an offset as JSON, for a backup. */
export function exportText(pipeline: string, { identity, watermark, completed }: Offset): string {
  const head = { format: 'strandline-offset', version: 1, pipeline, exportedAt: new Date().toISOString() };
  return `${JSON.stringify({ ...head, identity, watermark, completed }, null, 2)}\n`;
}

/** Throws `PIPELINE_IMPORT` unless the text has an export of this pipeline's offset. */
export function importText(pipeline: string, text: string): OffsetChange {
  const whole = parse(text);
  const all = several.safeParse(whole).data?.pipelines;
  const value = all === undefined ? whole : all.find((one) => one.pipeline === pipeline && !('error' in one));
  if (value === undefined) throw invalidExport(`has no offset of the pipeline ${JSON.stringify(pipeline)}`);
  const newer = newerRecord.safeParse(value);
  if (newer.success) {
    const problem = newerFormatProblem(
      'this offset export',
      `version ${String(newer.data.version)}`,
      'version 1',
    );
    throw new PipelineError('PIPELINE_IMPORT', problem, NEWER_FORMAT_REMEDY);
  }
  const parsed = record.safeParse(value);
  if (!parsed.success) {
    const field = parsed.error.issues[0]?.path.join('.') ?? '';
    throw invalidExport(`is not a valid offset export${field && ` (${field})`}`);
  }
  const { pipeline: owner, identity, watermark, completed } = parsed.data;
  if (owner !== pipeline) throw invalidExport(`is the offset of the pipeline ${JSON.stringify(owner)}`);
  return { identity, watermark, completed };
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw invalidExport('is not JSON');
  }
}

function invalidExport(problem: string): PipelineError {
  return new PipelineError(
    'PIPELINE_IMPORT',
    `The text to import ${problem}.`,
    advise`Import the output of ${strandline('offsets', 'export')}, written by this release or an older one.`,
  );
}
