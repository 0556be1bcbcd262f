/** Asks for the next page before it yields one, so that the server reads while the caller works. It never closes `pages`. */
export async function* readAhead<Page>(pages: AsyncGenerator<Page>): AsyncGenerator<Page> {
  for (let page = await pages.next(); page.done !== true;) {
    const next = pages.next();
    // A caller that stops early never sees its error.
    next.catch(() => undefined);
    yield page.value;
    page = await next;
  }
}
