import type { Database } from './database.js';

/** Closes the `tx` of each call when the effect ends, also if its transaction goes on for other events. */
export function fencing<Tx, Input, Context>(
  database: Pick<Database<Tx>, 'fence'>,
  effect: (tx: Tx, input: Input, ctx: Context) => unknown,
): typeof effect {
  const fence = database.fence?.bind(database);
  if (fence === undefined) return effect;
  return async (tx, input, ctx) => {
    const state = { isClosed: false };
    try {
      return await effect(fence(tx, state), input, ctx);
    } finally {
      state.isClosed = true;
    }
  };
}
