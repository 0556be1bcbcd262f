import type { PipelineOptions } from 'strandline';
import type { ShopDatabase } from './database/shop-database.js';

/** The projection of the second consumer: a line for each event of an order, as on a page that tracks a parcel. */
export const TRACKING_TABLE =
  'CREATE TABLE tracking (outbox_id bigint PRIMARY KEY, order_id bigint NOT NULL, step varchar(40) NOT NULL)';

export function tracking(shop: ShopDatabase): Pick<PipelineOptions, 'handle' | 'onReplayStart'> {
  return {
    async handle({ id, key, type }) {
      // An event can arrive twice, and every database spells an upsert differently.
      await shop.execute('DELETE FROM tracking WHERE outbox_id = ?', id);
      await shop.execute('INSERT INTO tracking VALUES (?, ?, ?)', id, key, type ?? '');
    },
    onReplayStart: ({ key }) =>
      key === undefined
        ? shop.execute('DELETE FROM tracking')
        : shop.execute('DELETE FROM tracking WHERE order_id = ?', key),
  };
}

/** The name of that consumer, beside the pipeline that has read the log so far. */
export function trackingName(pipeline: string): string {
  return `${pipeline}-tracking`;
}
