import { copyEvent, type OutboxEvent } from '@strandline/core';

type Handle = (input: OutboxEvent | readonly OutboxEvent[], ctx: unknown) => unknown;

/** Gives each call of the user's handler its own copies of the events. Everything outside it has the originals. */
export function withOwnEvents<Handler>(handler: Handler): Handler {
  const handle = handler as Handle;
  const copying: Handle = (input, ctx) =>
    handle('key' in input ? copyEvent(input) : input.map(copyEvent), ctx);
  return copying as Handler;
}
