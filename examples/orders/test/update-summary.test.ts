import { runPipeline, testContext, testEvent } from 'strandline/testing';
import { expect, test } from 'vitest';
import { updateSummary, type Transaction } from '../src/update-summary.js';

/** Records the values of each statement, and reports `rowCount` changed rows. */
function recorder(rowCount = 1): Transaction & { readonly values: unknown[][] } {
  const values: unknown[][] = [];
  return {
    values,
    query(_sql, given) {
      values.push(given);
      return Promise.resolve({ rowCount });
    },
  };
}

const order = { customer: 'ada@example.com', items: [{ sku: 'tea', quantity: 3, priceCents: 450 }] };

test('a placed order is stored with its total', async () => {
  const tx = recorder();
  await updateSummary(tx, testEvent({ key: '7', type: 'order.placed', payload: order }), testContext());
  expect(tx.values).toEqual([['7', 'ada@example.com', 1_350]]);
});

test('a payment for an unknown order fails', async () => {
  const event = testEvent({ type: 'payment.received', payload: { amountCents: 100 } });
  await expect(updateSummary(recorder(0), event, testContext())).rejects.toThrow('never placed');
});

test('an invalid payment blocks its own order and no other', async () => {
  const tx = recorder();
  const shipped = { shippedAt: '2026-03-01T10:00:00Z' };
  const { failed, blocked } = await runPipeline({ handle: (event, ctx) => updateSummary(tx, event, ctx) }, [
    { key: '7', type: 'payment.received', payload: { amountCents: '13.50' } },
    { key: '7', type: 'order.shipped', payload: shipped },
    { key: '8', type: 'order.shipped', payload: shipped },
  ]);
  expect(failed).toMatchObject([{ event: { key: '7' }, error: { code: 'EVENT_PAYLOAD' } }]);
  expect(blocked).toMatchObject([{ key: '7', type: 'order.shipped' }]);
  expect(tx.values).toEqual([['8', new Date(shipped.shippedAt)]]);
});
