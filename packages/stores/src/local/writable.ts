import { randomUUID } from 'node:crypto';
import { rmdir, mkdir, stat } from 'node:fs/promises';
import path from 'node:path';
import { shellWord } from '@strandline/core';
import { OffsetsError } from '../offsets-error.js';
import { fileError } from './errors.js';

/** Why a directory cannot be written. */
export interface Obstacle {
  /** A clause with the path and the cause. */
  readonly found: string;
  readonly remedy: string;
  readonly cause: NodeJS.ErrnoException;
}

const ELSEWHERE =
  'set `directory` of the offsets to a writable folder on a persistent disk. ' +
  "In Strandline's image, that is /var/lib/strandline with --volume strandline-offsets:/var/lib/strandline.";
const MOVE = `Keep the offsets in Redis, or ${ELSEWHERE}`;

/**
 * Tries a write in a directory, or in its nearest ancestor if it has yet to be created. It leaves nothing behind. `access` would judge
 * by the real user id and without capabilities, and Node's recursive `mkdir` reports a read-only file system as ENOENT.
 *
 * Null if the write succeeds, or fails for a cause that passes, such as a full disk.
 *
 * @param store the store's directory
 * @param own a pipeline's directory in it
 */
export async function obstacleIn(store: string, own = store): Promise<Obstacle | null> {
  const nearest = await nearestOf(own);
  // A pipeline's directory never has a dot in its name, and the store takes an empty one for no offset.
  const probe = path.join(nearest, `.strandline-${randomUUID()}`);
  try {
    await mkdir(probe);
    await rmdir(probe);
    return null;
  } catch (error) {
    const cause = error as NodeJS.ErrnoException;
    const code = String(cause.code);
    if (code === 'EROFS')
      return { found: `${nearest} is on a read-only file system (${code})`, remedy: MOVE, cause };
    if (code === 'ENOTDIR') return { found: `${nearest} is not a directory (${code})`, remedy: MOVE, cause };
    if (code !== 'EACCES' && code !== 'EPERM') return null;
    const found = `${nearest} is not writable by this user (${code})`;
    const user = process.geteuid?.();
    if (user === undefined) return { found, remedy: MOVE, cause };
    // Only a pipeline's directory is known to hold nothing but our files.
    const command =
      nearest === own && own !== store
        ? `chown -R ${String(user)} ${shellWord(own)}`
        : `install -d -o ${String(user)} ${shellWord(store)}`;
    const remedy = `If the pipeline runs as another user, run this command as that one. Otherwise, as root, run \`${command}\`. Or ${ELSEWHERE}`;
    return { found, remedy, cause };
  }
}

/** Throws `OFFSETS_UNAVAILABLE`, or `OFFSETS_CONFIG` if the path leads through a file. */
export async function requireWritable(store: string, own: string): Promise<void> {
  const obstacle = await obstacleIn(store, own);
  if (obstacle === null) return;
  const { found, remedy, cause } = obstacle;
  const problem = `Cannot store offsets in ${store}: ${found}.`;
  throw new OffsetsError(fileError(cause, store).code, problem, remedy, { cause });
}

/** The path itself, or its nearest ancestor that exists. */
export async function nearestOf(directory: string): Promise<string> {
  const exists = await stat(directory).then(
    () => true,
    () => false,
  );
  const parent = path.dirname(directory);
  return exists || parent === directory ? directory : nearestOf(parent);
}
