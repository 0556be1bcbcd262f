import { PermanentError, routeEffect, type Effect } from 'strandline';
import { orderPlaced, orderShipped, paymentReceived } from './events.js';

/** The part of a `pg` client that the handlers use, so that a test can pass its own. */
export interface Transaction {
  query(sql: string, values: unknown[]): Promise<{ readonly rowCount: number | null }>;
}

/** Applies one event to `order_summary`. The event's key is the order id. */
export const updateSummary: Effect<Transaction> = summarizeInto('order_summary');

export function summarizeInto(table: string): Effect<Transaction> {
  return routeEffect(
    {
      'order.placed': {
        schema: orderPlaced,
        async handle(tx, { key, payload }) {
          const total = payload.items.reduce((sum, item) => sum + item.quantity * item.priceCents, 0);
          const sql = `insert into ${table} (order_id, customer, total_cents) values ($1, $2, $3)`;
          await tx.query(sql, [key, payload.customer, total]);
        },
      },
      'payment.received': {
        schema: paymentReceived,
        // An addition is not idempotent. The inbox keeps a redelivered event from being counted twice.
        handle: (tx, { key, payload }) =>
          updateOrder(tx, table, key, 'paid_cents = paid_cents + $2', payload.amountCents),
      },
      'order.shipped': {
        schema: orderShipped,
        handle: (tx, { key, payload }) => updateOrder(tx, table, key, 'shipped_at = $2', payload.shippedAt),
      },
    },
    { unknown: 'fail' },
  );
}

async function updateOrder(
  tx: Transaction,
  table: string,
  order: string,
  assignment: string,
  value: unknown,
): Promise<void> {
  const { rowCount } = await tx.query(`update ${table} set ${assignment} where order_id = $1`, [
    order,
    value,
  ]);
  // An order's events arrive in commit order, so waiting for the row would not help.
  if (rowCount === 0) throw new PermanentError('The order was never placed.');
}
