import path from 'node:path';
import { exclusionOf } from './build-config.js';
import { commentOut, withIgnored, withVariables, type Variable } from './env-text.js';
import { replaceFile } from './replace-file.js';
import { bytesOf, textOf } from './variables.js';

export type Written = 'written' | 'overwritten' | 'same';

/** Throws `CLI_INIT_FILE`. */
export function writeConfig(file: string, text: string): Written {
  const before = textOf(file);
  if (before === text) return 'same';
  replaceFile(file, edited(file, text));
  return before === '' ? 'written' : 'overwritten';
}

/**
 * Adds the missing variables to the env file, with mode 0600, and lists the file in .gitignore. It does so even
 * outside a repository, because one may be created there later. Throws `CLI_INIT_FILE`.
 *
 * @param replaced the variables that get a new value. Their old lines may hold secrets, and remain as comments.
 */
export function writeEnvFile(
  file: string,
  variables: readonly Variable[],
  replaced: readonly string[] = [],
): Written {
  const before = textOf(file);
  const text = withVariables(commentOut(before, replaced), variables);
  if (text === '') return 'same';
  // Ignore the file before it exists, so that git never picks it up.
  ignore(path.dirname(file), path.basename(file));
  if (text === before) return 'same';
  replaceFile(file, edited(file, text), true);
  return replaced.length === 0 ? 'written' : 'overwritten';
}

/**
 * Lists the directory of offsets in the project's .gitignore, because a checkout would move committed offsets. Returns
 * false if it is not below the project's folder. Throws `CLI_INIT_FILE`.
 */
export function ignoreOffsets(project: string, directory: string): boolean {
  const relative = path.relative(project, path.resolve(project, directory));
  const names = relative.split(path.sep);
  if (relative === '' || names[0] === '..' || path.isAbsolute(relative)) return false;
  // The leading slash spares source folders of the same name.
  ignore(project, `/${names.join('/').replaceAll(/[*?[\\]/g, '\\$&')}/`);
  return true;
}

/** Returns the name of the tsconfig that was changed, or null. Throws `CLI_INIT_FILE`. */
export function excludeFromBuild(config: string): string | null {
  const exclusion = exclusionOf(config);
  if (exclusion !== null) replaceFile(exclusion.file, edited(exclusion.file, exclusion.text));
  return exclusion && path.basename(exclusion.file);
}

function ignore(folder: string, pattern: string): void {
  const file = path.join(folder, '.gitignore');
  const before = textOf(file);
  const content = edited(file, withIgnored(before, pattern) ?? before);
  if (!content.equals(bytesOf(file))) replaceFile(file, content);
}

/**
 * The bytes for a file's new text, with the file's line endings. If lines are only added, the old bytes stay as they are.
 * Lone carriage returns become line feeds, because git and Docker do not end a line at them.
 */
function edited(file: string, text: string): Buffer {
  const bytes = bytesOf(file);
  if (/\r(?!\n)/.test(bytes.toString())) return Buffer.from(text);
  const encode = (lines: string): Buffer =>
    Buffer.from(bytes.includes('\r\n') ? lines.replaceAll('\n', '\r\n') : lines);
  const before = textOf(file);
  return text.startsWith(before) ? Buffer.concat([bytes, encode(text.slice(before.length))]) : encode(text);
}
