import { z } from 'zod';

const cents = z.int().positive();

export const orderPlaced = z.object({
  customer: z.email(),
  items: z.array(z.object({ sku: z.string(), quantity: z.int().positive(), priceCents: cents })).min(1),
});

export const paymentReceived = z.object({ amountCents: cents });

export const orderShipped = z.object({
  shippedAt: z.iso.datetime({ offset: true }).transform((text) => new Date(text)),
});
