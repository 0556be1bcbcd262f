import { createHash } from 'node:crypto';
import type { OutboxEvent } from '@strandline/core';

/** Many services truncate or reject keys at 255 characters or fewer, and the pipeline's name takes up to 51 of those. */
const MAX_PLAIN_LENGTH = 140;
/**
 * Characters that need no escaping in a header, URL or column. A hash contains a colon, so no plain id can equal one.
 */
const PLAIN = /^[\w./-]+$/;
const UUID = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i;
/**
 * A UUID in a column of 32 characters or 16 bytes. A padded counter or its hash has the same length, so here the digits of the
 * version and the variant must fit too.
 */
const BARE_UUID = /^(?:0x|\\x)?[\da-f]{12}[1-8][\da-f]{3}[89ab][\da-f]{15}$/i;

/**
 * Identifies an event of a pipeline. It includes the table, because the ids start over if the pipeline is given another
 * outbox. Two databases count from 1 as well, so it includes the environment unless the id is a UUID. An event
 * that has reused an id has its `reuse` after a colon.
 *
 * @param keyPart as in `HandlerEnvironment`
 */
export function idempotencyKey(
  pipeline: string,
  { table, id, reuse }: Pick<OutboxEvent, 'table' | 'id' | 'reuse'>,
  keyPart: string | null = null,
): string {
  if (reuse !== undefined) return `${idempotencyKey(pipeline, { table, id }, keyPart)}:${reuse}`;
  const environment = keyPart === null || isUuid(table, id) ? '' : `${keyPart}/`;
  const name = `${environment}${table}/${id}`;
  // With a slash in the table or id, two different pairs could produce the same name.
  const isPlain =
    name.length <= MAX_PLAIN_LENGTH && PLAIN.test(name) && !table.includes('/') && !id.includes('/');
  if (isPlain) return `${pipeline}/${name}`;
  const hash = createHash('sha256')
    .update(JSON.stringify([table, id]))
    .digest('hex');
  return `${pipeline}/${environment}sha256:${hash}`;
}

/** The id of a table of `outboxes` begins with that table and a colon. A text that merely contains a UUID is none. */
function isUuid(table: string, id: string): boolean {
  if (id.length < 32) return false;
  const own = id.startsWith(`${table}:`) ? id.slice(table.length + 1) : id;
  return UUID.test(own) || BARE_UUID.test(own);
}
