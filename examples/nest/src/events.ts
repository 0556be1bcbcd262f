import { z } from 'zod';

/** `Orders` writes these events, and `Totals` reads them. */
export const schemas = {
  OrderPlaced: z.object({ customer: z.string() }),
  OrderPaid: z.object({ cents: z.int().positive() }),
};
