import { Module } from '@nestjs/common';
import { TypeOrmModule } from '@nestjs/typeorm';
import { env } from 'strandline';
import { Delivery } from './delivery';
import { Order, OrderTotal } from './entities';
import { Loyalty } from './loyalty';
import { Orders } from './orders';
import { Totals } from './totals';

@Module({
  // A real service has migrations instead of `synchronize`.
  imports: [
    TypeOrmModule.forRoot({
      type: 'postgres',
      url: env('SHOP_URL'),
      entities: [Order, OrderTotal],
      synchronize: true,
    }),
  ],
  controllers: [Orders],
  providers: [Loyalty, Totals, Delivery],
})
export class AppModule {}
