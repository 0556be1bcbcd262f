import { readdirSync } from 'node:fs';
import path from 'node:path';

export const PROGRAMS_FOLDER: string = path.resolve(import.meta.dirname, '..', 'programs');

const foldersIn = (folder: string): string[] =>
  readdirSync(path.join(PROGRAMS_FOLDER, folder), { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => path.posix.join(folder, name));

/** The user programs by release, such as `0.7.0/erase`. */
export const PROGRAMS: readonly string[] = foldersIn('.').flatMap(foldersIn);
