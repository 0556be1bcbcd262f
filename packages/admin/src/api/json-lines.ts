/** Streams one JSON value a line. An error before the first value rejects; a later one breaks the connection, so no client takes a part for the whole. */
export async function jsonLines(values: AsyncGenerator): Promise<Response> {
  let next = await values.next();
  const body = new ReadableStream<Uint8Array>({
    async pull(controller) {
      if (next.done === true) {
        controller.close();
        return;
      }
      controller.enqueue(Buffer.from(`${JSON.stringify(next.value)}\n`));
      next = await values.next();
    },
    async cancel() {
      await values.return(undefined);
    },
  });
  return new Response(body, {
    headers: { 'content-type': 'application/x-ndjson', 'transfer-encoding': 'chunked' },
  });
}
