/*
 * write-file-atomic ignores a short write, so on a full disk it would replace the offset with a truncated file. Nor does it sync the
 * directory, without which an acknowledged offset can be lost.
 */
import { randomUUID } from 'node:crypto';
import { fsync, type Dirent } from 'node:fs';
import { link, mkdir, open, readdir, readFile, rename, unlink } from 'node:fs/promises';
import path from 'node:path';
import { promisify } from 'node:util';
import { fileError } from './errors.js';

/** Yarn's Plug'n'Play replaces file handles by its own, whose `sync` throws. */
const sync = promisify(fsync);

/** Lists a directory. A missing directory counts as empty. */
export async function namesIn(directory: string): Promise<string[]> {
  return (await entriesIn(directory)).map(({ name }) => name);
}

/** Lists the names of the subdirectories. */
export async function directoriesIn(directory: string): Promise<string[]> {
  return (await entriesIn(directory)).filter((entry) => entry.isDirectory()).map(({ name }) => name);
}

async function entriesIn(directory: string): Promise<Dirent[]> {
  try {
    return await readdir(directory, { withFileTypes: true });
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return [];
    throw fileError(error, directory);
  }
}

/** Returns undefined if the file does not exist. */
export async function readText(file: string): Promise<string | undefined> {
  try {
    return new TextDecoder().decode(await readFile(file));
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return undefined;
    throw fileError(error, file);
  }
}

/** Replaces a file atomically: a crash leaves either the old or the new contents. */
export async function writeAtomically(file: string, text: string): Promise<void> {
  await throughTemporary(file, text, async (temporary) => {
    await rename(temporary, file);
  });
}

/** Creates a file atomically, or returns false if it exists. The file system lets only one process succeed. */
export async function createExclusively(file: string, text: string): Promise<boolean> {
  try {
    await throughTemporary(file, text, async (temporary) => {
      await link(temporary, file);
      await unlink(temporary);
    });
    return true;
  } catch (error) {
    if (hasCode((error as Error).cause, 'EEXIST')) return false;
    throw error;
  }
}

/** Returns whether the file existed. */
export async function removeFile(file: string): Promise<boolean> {
  try {
    await unlink(file);
    await syncDirectory(path.dirname(file));
    return true;
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return false;
    throw fileError(error, file);
  }
}

export async function makeDirectory(directory: string): Promise<void> {
  const made = await mkdir(directory, { recursive: true });
  if (made === undefined) return;
  for (let each = directory; each !== path.dirname(made); each = path.dirname(each))
    await syncDirectory(path.dirname(each));
}

/** A rename is durable only after its directory is synced. Windows has no such call and does not need one. */
export async function syncDirectory(directory: string): Promise<void> {
  if (process.platform === 'win32') return;
  const handle = await open(directory, 'r');
  try {
    await sync(handle.fd);
  } finally {
    await handle.close();
  }
}

export function hasCode(error: unknown, code: string): boolean {
  return error instanceof Error && (error as NodeJS.ErrnoException).code === code;
}

async function throughTemporary(
  file: string,
  text: string,
  publish: (temporary: string) => Promise<void>,
): Promise<void> {
  const directory = path.dirname(file);
  const temporary = `${file}.${randomUUID()}.tmp`;
  try {
    await makeDirectory(directory);
    await writeAndSync(temporary, text);
    await publish(temporary);
    await syncDirectory(directory);
  } catch (error) {
    await unlink(temporary).catch(() => undefined);
    throw fileError(error, directory);
  }
}

async function writeAndSync(file: string, text: string): Promise<void> {
  const handle = await open(file, 'wx');
  try {
    await handle.writeFile(text);
    await sync(handle.fd);
  } finally {
    await handle.close();
  }
}
