import { crc32 } from 'node:zlib';
import type { OutboxEvent } from '@strandline/core';

export function checksumOf({ payloadText, type }: Pick<OutboxEvent, 'payloadText' | 'type'>): number {
  const ofPayload = crc32(payloadText ?? '');
  return type === null ? ofPayload : crc32(type, ofPayload);
}
