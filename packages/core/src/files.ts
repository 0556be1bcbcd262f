import { randomUUID } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { open, unlink, type FileHandle } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { StrandlineError } from './errors/errors.js';
import { decodeTextFile } from './config/text-file.js';
import { printable } from './remedy/printable.js';

interface InvalidText {
  readonly files: Set<string>;
  isRefused: boolean;
}

/** Files are read before the pipeline that refuses them is defined, and perhaps by another copy of Strandline. */
const INVALID = ((globalThis as Record<symbol, InvalidText | undefined>)[
  Symbol.for('strandline.invalidText')
] ??= { files: new Set(), isRefused: false });

const REMEDY = 'Save it as UTF-8. From Windows-1252: iconv -f WINDOWS-1252 -t UTF-8';

/** Reads a file as `decodeTextFile` does. Invalid text gets a warning, because a type or key with it would match nothing. */
export function readTextFile(file: string): string {
  const content = readFileSync(file);
  const problem = INVALID.files.has(file) ? null : problemIn(file, content);
  if (problem !== null) {
    INVALID.files.add(file);
    process.emitWarning(`${printable(problem)} ${REMEDY}`, { code: 'PIPELINE_ENCODING' });
  }
  return decodeTextFile(content);
}

/**
 * Throws `PIPELINE_ENCODING` if a file that has been read still has invalid text.
 *
 * @param isRefused whether a pipeline has `onMistake: 'fail'`. Default: whether any in this process has.
 */
export function refuseInvalidText(isRefused = INVALID.isRefused): void {
  INVALID.isRefused ||= isRefused;
  for (const file of isRefused ? INVALID.files : []) {
    const problem = existsSync(file) ? problemIn(file, readFileSync(file)) : null;
    if (problem === null) continue;
    throw new StrandlineError(
      /** A config, or another file that it or the command names, is not UTF-8. With `onMistake: 'warn'`, a warning. Save it as UTF-8. */
      'PIPELINE_ENCODING',
      problem,
      REMEDY,
    );
  }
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

function problemIn(file: string, content: Buffer): string | null {
  const text = decodeTextFile(content);
  // UTF-16 without a byte order mark is valid UTF-8 with NULs. A file may contain the replacement character itself.
  const at = text.search(content.includes('\uFFFD') ? /\0/ : /[\0\uFFFD]/);
  return at < 0
    ? null
    : `${file} is not valid UTF-8, in line ${String(text.slice(0, at).split('\n').length)}.`;
}
