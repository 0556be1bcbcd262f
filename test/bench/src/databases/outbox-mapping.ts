import type { ReaderSettings } from '../readers/reading.js';

/** The `outbox` option of a source. */
export function outboxMapping({
  hasUuids = false,
  hasHeaders = false,
}: ReaderSettings): Record<'table' | 'id' | 'key' | 'type' | 'payload', string> & { headers?: string } {
  const identity = hasUuids ? { id: 'uuid', key: 'key_uuid' } : { id: 'id', key: 'key' };
  return {
    table: 'outbox',
    ...identity,
    type: 'type',
    payload: 'payload',
    ...(hasHeaders ? { headers: 'headers' } : {}),
  };
}
