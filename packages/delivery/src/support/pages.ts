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
