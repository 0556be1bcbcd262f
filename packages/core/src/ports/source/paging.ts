/**
 * The rule for every reader of event content: a page has at most this many bytes, or else a single row. The sizes are those of the
 * page's own rows, stored or measured, because a table's rows can turn large anywhere. So a short page is never a sign of the end.
 */
export const PAGE_BYTES = 8 * 1_024 * 1_024;

/** Divides items of known sizes into pages. An item that is larger than `maxBytes` gets a page of its own. */
export function pagesOf<T>(
  items: readonly T[],
  bytesOf: (item: T) => number,
  maxBytes = PAGE_BYTES,
  maxItems = Infinity,
): T[][] {
  const pages: T[][] = [];
  let bytes = 0;
  for (const item of items) {
    bytes += bytesOf(item);
    const last = pages.at(-1);
    if (last !== undefined && bytes <= maxBytes && last.length < maxItems) {
      last.push(item);
    } else {
      pages.push([item]);
      bytes = bytesOf(item);
    }
  }
  return pages;
}

/** The total length of a row's strings and buffers. */
export function rowBytes(row: readonly (string | number | Uint8Array | null)[]): number {
  let bytes = 0;
  for (const cell of row) if (cell !== null && typeof cell !== 'number') bytes += cell.length;
  return bytes;
}
