import { rm, rmdir } from 'node:fs/promises';
import path from 'node:path';
import { NO_CONTROLS, type Controls, type FormerControls } from '@strandline/core';
import { z } from 'zod';
import { controlsSchema } from '../records.js';
import type { InDirectory } from './file-bookmarks.js';
import { format, parse, validateRecord } from './record.js';
import { namesIn, readText, removeFile } from './atomic-files.js';

const record = z.object({
  format: z.literal(format),
  pipeline: z.string(),
  revision: z.int().min(1),
  ...controlsSchema.shape,
});

/** Releases up to 0.7.0 kept each revision of the controls in a file of its own. The highest is current. */
export function formerControls(inDirectory: InDirectory): FormerControls {
  return {
    load: (pipeline) => inDirectory(pipeline, (directory) => newest(directory, pipeline)),
    remove: (pipeline, read) =>
      inDirectory(pipeline, (directory) => remove(directory, pipeline, read.revision)),
  };
}

/** Also deletes the status reports of those releases, which only a later report would have deleted. */
async function remove(directory: string, pipeline: string, revision: number): Promise<void> {
  if ((await newest(directory, pipeline)).revision !== revision) return;
  // The oldest goes first, so that a crash cannot make it the current one.
  for (const one of (await revisionsIn(directory)).sort((a, b) => a - b))
    if (one <= revision) await removeFile(fileOf(directory, one));
  // What cannot be deleted is harmless, and `rmdir` leaves a directory that has other files.
  await rm(path.join(directory, 'instances'), { recursive: true }).catch(() => undefined);
  for (const folder of [folderOf(directory), directory]) await rmdir(folder).catch(() => undefined);
}

async function newest(directory: string, pipeline: string): Promise<Controls> {
  for (;;) {
    const revision = Math.max(0, ...(await revisionsIn(directory)));
    if (revision === 0) return NO_CONTROLS;
    const file = fileOf(directory, revision);
    const text = await readText(file);
    // Another process has replaced or removed it.
    if (text === undefined) continue;
    const { paused, held } = validateRecord(record, parse(text, file), pipeline, file);
    return { revision, paused, held };
  }
}

async function revisionsIn(directory: string): Promise<number[]> {
  const names = await namesIn(folderOf(directory));
  return names.flatMap((name) => {
    const digits = /^(\d{1,15})\.json$/.exec(name)?.[1];
    return digits === undefined ? [] : [Number(digits)];
  });
}

function folderOf(directory: string): string {
  return path.join(directory, 'controls');
}

function fileOf(directory: string, revision: number): string {
  return path.join(folderOf(directory), `${String(revision)}.json`);
}
