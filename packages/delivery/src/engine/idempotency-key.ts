import { createHash } from 'node:crypto';
import type { OutboxEvent } from '@strandline/core';

/** Many services truncate or reject keys at 255 characters or fewer, and the pipeline's name takes up to 51 of those. */
const MAX_PLAIN_LENGTH = 140;
/**
 * Characters that need no escaping in a header, URL or column. A hash contains a colon, so no plain id can equal one.
 */
const PLAIN = /^[\w./-]+$/;

/**
 * Identifies an event of a pipeline. It includes the table, because the ids start over if the pipeline is given another
 * outbox.
 */
export function idempotencyKey(pipeline: string, { table, id }: Pick<OutboxEvent, 'table' | 'id'>): string {
  const name = `${table}/${id}`;
  // With a slash in the table or id, two different pairs could produce the same name.
  const isPlain =
    name.length <= MAX_PLAIN_LENGTH && PLAIN.test(name) && !table.includes('/') && !id.includes('/');
  if (isPlain) return `${pipeline}/${name}`;
  const hash = createHash('sha256')
    .update(JSON.stringify([table, id]))
    .digest('hex');
  return `${pipeline}/sha256:${hash}`;
}
