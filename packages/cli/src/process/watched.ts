import { chmodSync, statSync } from 'node:fs';

/** Set for the child of `run --watch`, to the token that it uses if it has to generate one. */
export const WATCHED = 'STRANDLINE_WATCHED';
/** That child's file descriptor for the names of the files that it loads. */
export const WATCHER_PIPE = 4;

/**
 * Restarts every `run --watch` that has loaded this file. A watcher compares the time of a file's last status change, which setting
 * its own mode renews. The content and the modification time stay, so editors and git see nothing.
 */
export function wakeWatchers(file: string): void {
  try {
    chmodSync(file, statSync(file).mode);
  } catch {
    // The file is read-only or another user's, as in production.
  }
}
