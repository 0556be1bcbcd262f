/* write-file-atomic ignores a short write, so on a full disk it would put a truncated file in place of the one with the secrets. */
import { randomUUID } from 'node:crypto';
import {
  accessSync,
  chmodSync,
  chownSync,
  constants,
  lstatSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
  type Stats,
} from 'node:fs';
import { CliError } from '../errors.js';

/**
 * Replaces a file atomically: a full disk or a crash leaves the old content or the new. Throws `CLI_INIT_FILE`.
 *
 * @param isSecret other users can never read the new content. Otherwise an existing file keeps its mode and owner.
 */
export function replaceFile(file: string, content: Buffer, isSecret = false): void {
  const mode = isSecret ? 0o600 : 0o666;
  try {
    const old = statSync(file, { throwIfNoEntry: false });
    // Keep a symbolic link, and replace its target.
    if (old?.isFile() === true) throughTemporary(realpathSync(file), content, mode, isSecret ? null : old);
    else if (lstatSync(file, { throwIfNoEntry: false }) === undefined)
      throughTemporary(file, content, mode, null);
    // A device, or a link without a target, has no content to lose and must not be replaced.
    else writeFileSync(file, content, { mode });
  } catch (cause) {
    throw new CliError(
      'CLI_INIT_FILE',
      `Cannot write ${file} (${(cause as NodeJS.ErrnoException).code ?? 'unknown error'}). It was not changed.`,
      'Check that the directory exists, is writable and has free space, or name another file.',
      { cause },
    );
  }
}

function throughTemporary(file: string, content: Buffer, mode: number, like: Stats | null): void {
  // A rename would also replace a read-only file.
  if (like !== null) accessSync(file, constants.W_OK);
  const next = `${file}.${randomUUID()}.tmp`;
  try {
    writeFileSync(next, content, { mode, flush: true });
    if (like !== null) chmodSync(next, like.mode);
    // Only root may give a file away, and under sudo it has to.
    if (like !== null && process.getuid?.() === 0) chownSync(next, like.uid, like.gid);
    renameSync(next, file);
  } finally {
    rmSync(next, { force: true });
  }
}
