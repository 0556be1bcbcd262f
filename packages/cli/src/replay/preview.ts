import type { Pipeline, ReplayOptions, ReplayPreview } from '@strandline/pipeline';
import { printable } from '../text.js';

/** The warning about a range that lacks events, and the order of table rows. A pipeline of an older release has neither. */
export function previewText({ omissions = [], tableOrder = null }: Partial<ReplayPreview>): string {
  return [
    ...(omissions.length === 0 ? [] : ['Warning: this replay is incomplete.']),
    ...omissions.map((omission) => `  ${printable(omission)}`),
    ...(tableOrder === null ? [] : [`Order of the rows from the table: ${printable(tableOrder)}`]),
  ]
    .map((line) => `${line}\n`)
    .join('');
}

/** Empty if the preview fails: the replay then reports the error itself, or resumes past the part that cannot be read. */
export async function previewedText(pipeline: Partial<Pipeline>, options: ReplayOptions): Promise<string> {
  return previewText((await pipeline.previewReplay?.(options).catch(() => undefined)) ?? {});
}
