import { isUtf8 } from 'node:buffer';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { open, unlink, type FileHandle } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { StrandlineError } from './errors/errors.js';

/**
 * The text of a UTF-8 file, without a byte order mark, and with a line feed at the end of each line. Other bytes are refused, because
 * a type, key or password with them would match nothing.
 *
 * @throws StrandlineError `PIPELINE_ENCODING`
 */
export function decodeTextFile(content: Uint8Array, file: string): string {
  const text = new TextDecoder().decode(content).replaceAll(/\r\n?/g, '\n');
  // UTF-16 without a byte order mark is valid UTF-8 with NULs.
  const at = text.search(isUtf8(content) ? /\0/ : /\uFFFD/);
  if (at < 0) return text;
  throw new StrandlineError(
    /** A config, or another file that it or the command names, is not UTF-8. Save it as UTF-8. */
    'PIPELINE_ENCODING',
    `${file} is not valid UTF-8, in line ${String(text.slice(0, at).split('\n').length)}.`,
    'Save it as UTF-8. To convert it, use iconv -f UTF-16 -t UTF-8 if PowerShell has written it, or else iconv -f WINDOWS-1252 -t UTF-8.',
  );
}

/** @param unreadable makes the error for a file that cannot be opened */
export function readTextFile(
  file: string,
  unreadable = (cause: NodeJS.ErrnoException): Error => cause,
): string {
  let content: Buffer;
  try {
    content = readFileSync(file);
  } catch (cause) {
    throw unreadable(cause as NodeJS.ErrnoException);
  }
  return decodeTextFile(content, file);
}

/** A private temporary file. It is unlinked as soon as it is open, so the system frees its space however the process ends. */
export async function openUnlinked(): Promise<FileHandle> {
  const name = path.join(tmpdir(), `strandline-verify-${randomUUID()}`);
  const handle = await open(name, 'wx+', 0o600);
  await unlink(name).catch(async (error: unknown) => {
    await handle.close();
    throw error;
  });
  return handle;
}
