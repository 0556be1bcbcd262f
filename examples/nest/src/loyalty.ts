import { Injectable } from '@nestjs/common';

@Injectable()
export class Loyalty {
  /** One point for each whole euro, or two once the order has reached 100 euros. The order of payments therefore matters. */
  pointsFor(cents: number, paidBefore: number): number {
    return Math.floor(cents / 100) * (paidBefore >= 10_000 ? 2 : 1);
  }
}
