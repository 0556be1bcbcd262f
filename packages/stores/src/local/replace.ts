import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Offset, OffsetChange, ReplacedOffset } from '@strandline/core';
import { isSameOffset } from '../records.js';
import type { EpochFiles } from './epoch-files.js';
import { newestOffset } from './ownership.js';
import { decodeReplaced, encodeReplaced, encodeVacant } from './record.js';
import { readText, writeAtomically } from './atomic-files.js';

/** Milliseconds after which a process that has taken an epoch but not written its offset is presumed dead. */
const WRITE_TIMEOUT = 1_000;
/** Milliseconds between directory listings. */
const POLL_INTERVAL = 10;

/**
 * Takes the next epoch, which fences the running owner, and leaves it vacant. Of several callers that read the same
 * offset, one gets the epoch. If the owner commits between the comparison and the claim, it is fenced needlessly; it
 * then claims again and loses nothing.
 */
export async function replace(
  files: EpochFiles,
  pipeline: string,
  read: Offset | null,
  by: OffsetChange | null,
): Promise<'replaced' | 'changed'> {
  const epoch = (await waitForOffset(files)) + 1;
  if (!isSameOffset(await newestOffset(files, pipeline), read)) return 'changed';
  if (!(await files.take(epoch)) || (await files.list()).newest > epoch) return 'changed';
  if (!isSameOffset(await newestOffset(files, pipeline, epoch), read)) return 'changed';
  const now = new Date().toISOString();
  // Written first, so that the change can always be undone. If the change then fails, this record is harmless.
  await writeAtomically(fileOfReplaced(files.directory), encodeReplaced(pipeline, read, now));
  await files.write(epoch, encodeVacant(pipeline, epoch, by, now));
  if ((await files.list()).newest > epoch)
    return (await wasAdopted(files, pipeline, by, now)) ? 'replaced' : 'changed';
  await files.removeBelow(epoch);
  return 'replaced';
}

export async function readReplaced(files: EpochFiles, pipeline: string): Promise<ReplacedOffset | null> {
  const file = fileOfReplaced(files.directory);
  const text = await readText(file);
  if (text === undefined) return null;
  const replaced = decodeReplaced(text, pipeline, file);
  if ((await newestOffset(files, pipeline)) !== null) return replaced;
  return { ...replaced, resetEpoch: (await files.list()).saved[0] ?? 0 };
}

/** Returns the newest epoch, once its offset is written or its owner is presumed dead. */
async function waitForOffset(files: EpochFiles): Promise<number> {
  const giveUpAt = performance.now() + WRITE_TIMEOUT;
  for (;;) {
    const { newest, saved } = await files.list();
    if (newest === (saved[0] ?? 0) || performance.now() > giveUpAt) return newest;
    await sleep(POLL_INTERVAL);
  }
}

/** Whether the process that has claimed since read the new offset. A claim preserves `savedAt`. */
async function wasAdopted(
  files: EpochFiles,
  pipeline: string,
  by: OffsetChange | null,
  savedAt: string,
): Promise<boolean> {
  await waitForOffset(files);
  const found = await newestOffset(files, pipeline);
  return found?.savedAt === savedAt && found.watermark === by?.watermark;
}

function fileOfReplaced(directory: string): string {
  return path.join(directory, 'replaced.json');
}
