/** Reads a listing that continues after the id of its last item, up to the first empty page. */
export async function* pages<Item extends { readonly id: string }>(
  list: (after: string | null) => Promise<readonly Item[] | undefined> | undefined,
  first: string | null = null,
): AsyncGenerator<readonly Item[]> {
  for (let after = first; ;) {
    const page = (await list(after)) ?? [];
    const last = page.at(-1);
    if (last === undefined) return;
    yield page;
    after = last.id;
  }
}

/** Reads a listing up to the limit, however short its pages are. It keeps only a summary of each item, without the content. */
export async function summariesOf<Item extends { readonly id: string }, Summary>(
  list: (page: { after: string | null; limit: number; content: false }) => Promise<readonly Item[]>,
  { after = null, limit }: { readonly after?: string | null; readonly limit: number },
  summaryOf: (item: Item) => Summary,
): Promise<Summary[]> {
  const found: Summary[] = [];
  while (found.length < limit) {
    const page = await list({ after, limit: limit - found.length, content: false });
    if (page.length === 0) break;
    found.push(...page.map(summaryOf));
    after = page.at(-1)?.id ?? null;
  }
  return found;
}

export function chunksOf<Item>(items: readonly Item[], size: number): Item[][] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, n) =>
    items.slice(n * size, (n + 1) * size),
  );
}
