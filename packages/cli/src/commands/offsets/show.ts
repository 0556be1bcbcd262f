import { bytesText, makePasteable, remedyOf } from '@strandline/core';
import type { OffsetView } from '@strandline/pipeline';
import type { PipelineFlags } from '../../command-kit/options.js';
import { written } from '../../output/streams.js';
import { amount, json, table } from '../../output/text.js';
import type { OffsetContext } from './change.js';

export async function show(
  { pipeline, client, streams }: OffsetContext,
  options: PipelineFlags,
): Promise<void> {
  const view = await client.show();
  const { offset, replaced, log, trouble } = view;
  makePasteable(trouble, pipeline);
  const fault = trouble && { code: trouble.code, message: trouble.message, ...remedyOf(trouble) };
  await written(
    streams.stdout,
    options.json === true
      ? json({ pipeline, offset, replaced, log, trouble: fault })
      : describe(pipeline, view),
  );
}

function describe(pipeline: string, { offset, replaced, log, trouble }: OffsetView): string {
  const { bytesBehind: behind = null, reachable = null } = log ?? {};
  const fields: readonly (readonly [string, string | null | undefined])[] = [
    ['pipeline', pipeline],
    ['watermark', offset?.watermark ?? 'none (never started, or reset)'],
    ['settled above', offset && amount(offset.completed.length, 'range')],
    ['epoch', offset && String(offset.epoch)],
    ['saved at', offset?.savedAt],
    // That field is a list of ranges of any length.
    ...Object.entries(offset?.identity ?? {}).filter(([name]) => name !== 'ahead'),
    ['log ends at', log?.head],
    ['log begins after', log === null ? null : (log.earliest ?? 'no log is available')],
    ['behind', behind === null ? null : bytesText(behind)],
    ['offset still in log', reachable === null ? null : reachable ? 'yes' : 'no'],
    ['log', trouble && `cannot be queried: ${trouble.message}`],
    ['previous offset', replaced && (replaced.offset?.watermark ?? 'none')],
    ['changed at', replaced?.replacedAt],
  ];
  return table(fields.flatMap(([name, text]) => (text === null || text === undefined ? [] : [[name, text]])));
}
