/** Rows in one statement. */
export const CHUNK = 200;
/** Ids or hashes in one list. From 1,000 on, MariaDB turns a list into a subquery. */
export const LIST = 800;

export function chunksOf<T>(items: readonly T[], size = CHUNK): T[][] {
  const chunks: T[][] = [];
  for (let from = 0; from < items.length; from += size) chunks.push(items.slice(from, from + size));
  return chunks;
}
