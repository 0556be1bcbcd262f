import { Injectable } from '@nestjs/common';
import { inbox, routeEffect, type LoadedHandlers } from 'strandline';
import { DataSource, type EntityManager } from 'typeorm';
import { OrderTotal } from './entities';
import { schemas } from './events';
import { Loyalty } from './loyalty';

@Injectable()
export class Totals {
  constructor(
    private readonly dataSource: DataSource,
    private readonly loyalty: Loyalty,
  ) {}

  readonly effect = routeEffect(
    {
      OrderPlaced: (manager: EntityManager, { key }) =>
        manager.insert(OrderTotal, { orderId: key, cents: 0, points: 0 }),
      OrderPaid: async (manager, { key, payload }) => {
        const total = await manager.findOneByOrFail(OrderTotal, { orderId: key });
        total.points += this.loyalty.pointsFor(payload.cents, total.cents);
        total.cents += payload.cents;
        await manager.save(total);
      },
    },
    { schemas, unknown: 'fail' },
  );

  handlers(): LoadedHandlers {
    const totals = this.dataSource.getRepository(OrderTotal);
    return {
      handle: inbox(this.dataSource, this.effect),
      onReplayStart: ({ key }) => (key === undefined ? totals.deleteAll() : totals.delete({ orderId: key })),
    };
  }
}
