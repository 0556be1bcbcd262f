import type { Program } from '../process/unprivileged.js';

/** Packages unpacked below the project's cache. Paths are relative to their root. */
export interface Packages {
  path(file: string): string;
  program(file: string, args: readonly string[]): Program;
}
