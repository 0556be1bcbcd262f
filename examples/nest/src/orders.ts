import { Body, Controller, NotFoundException, Param, ParseIntPipe, Post } from '@nestjs/common';
import { insertEvent, typeormExecutor } from '@strandline/outbox';
import { DataSource } from 'typeorm';
import { Order } from './entities';
import { schemas } from './events';

@Controller('orders/:id')
export class Orders {
  constructor(private readonly dataSource: DataSource) {}

  @Post()
  place(@Param('id') id: string, @Body('customer') customer: string): Promise<void> {
    return this.dataSource.transaction(async (manager) => {
      await manager.insert(Order, { id, customer, paidCents: 0 });
      const executor = typeormExecutor(manager, 'postgres');
      await insertEvent(executor, { key: id, type: 'OrderPlaced', payload: { customer } }, { schemas });
    });
  }

  @Post('payments')
  pay(@Param('id') id: string, @Body('cents', ParseIntPipe) cents: number): Promise<void> {
    return this.dataSource.transaction(async (manager) => {
      // The update locks the order, so its events commit in the order of its changes.
      const { affected } = await manager.increment(Order, { id }, 'paidCents', cents);
      if (affected === 0) throw new NotFoundException();
      const executor = typeormExecutor(manager, 'postgres');
      await insertEvent(executor, { key: id, type: 'OrderPaid', payload: { cents } }, { schemas });
    });
  }
}
