import { Column, Entity, PrimaryColumn } from 'typeorm';

@Entity('orders')
export class Order {
  @PrimaryColumn() id!: string;
  @Column() customer!: string;
  @Column() paidCents!: number;
}

/** The projection. */
@Entity('order_totals')
export class OrderTotal {
  @PrimaryColumn() orderId!: string;
  @Column() cents!: number;
  @Column() points!: number;
}
