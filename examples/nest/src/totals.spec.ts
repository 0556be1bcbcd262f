import { Test } from '@nestjs/testing';
import { runPipeline } from 'strandline/testing';
import { DataSource, type EntityManager } from 'typeorm';
import type { OrderTotal } from './entities';
import { Loyalty } from './loyalty';
import { Totals } from './totals';

test('payments earn points in order, and an invalid one blocks only its own order', async () => {
  const providers = [Totals, Loyalty, { provide: DataSource, useValue: {} }];
  const { effect } = (await Test.createTestingModule({ providers }).compile()).get(Totals);
  const rows = new Map<string, OrderTotal>();
  const manager = {
    insert: (_: unknown, row: OrderTotal) => rows.set(row.orderId, row),
    findOneByOrFail: (_: unknown, { orderId }: OrderTotal) => structuredClone(rows.get(orderId)),
    save: (row: OrderTotal) => rows.set(row.orderId, row),
  } as unknown as EntityManager;

  const { failed, blocked } = await runPipeline({ handle: (event, ctx) => effect(manager, event, ctx) }, [
    { key: '1', type: 'OrderPlaced', payload: { customer: 'Ada' } },
    { key: '2', type: 'OrderPaid', payload: { cents: '4.50' } },
    { key: '2', type: 'OrderPaid', payload: { cents: 450 } },
    { key: '1', type: 'OrderPaid', payload: { cents: 10_000 } },
    { key: '1', type: 'OrderPaid', payload: { cents: 500 } },
  ]);

  expect([...rows.values()]).toEqual([{ orderId: '1', cents: 10_500, points: 110 }]);
  expect([failed.length, blocked.length]).toEqual([1, 1]);
});
