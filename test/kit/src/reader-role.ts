/**
 * Each test database has two accounts with one password: an administrator, for the test's own statements, and a reader with
 * the privileges that `strandline init` grants, for the pipeline.
 */
export function readerOf(database: string): string {
  return `${database}_pipeline`;
}

/** The URL of a test database, or of a proxy to it, with the reader's account. A MySQL user that the test made stays. */
export function asReader(url: string): string {
  const changed = new URL(url);
  const database = changed.pathname.slice(1);
  if (changed.protocol === 'mysql:' && changed.username !== database) return url;
  changed.username = readerOf(database);
  return changed.href;
}
