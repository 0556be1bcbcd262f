import { hash } from 'node:crypto';
import { tooLarge } from '../shared/errors.js';
import type { Message } from '../shared/message.js';

/** A message within the limits of Pub/Sub: cloud.google.com/pubsub/quotas#resource_limits */
export interface Entry {
  readonly data: Buffer;
  readonly attributes: Record<string, string>;
  readonly orderingKey: string;
}

/** Of an ordering key, and of an attribute's value. */
const MAX_TEXT_BYTES = 1_024;
const MAX_ATTRIBUTES = 100;
const MAX_BYTES = 10_000_000;
/** An empty ordering key would mean no order. */
const ORDERING_KEY = /^[^\p{Cc}\p{Cs}]+$/u;

/** @throws BrokerRefusedError `BROKER_TOO_LARGE` */
export function entryOf({ event: { key }, headers, body }: Message): Entry {
  const data = Buffer.isBuffer(body) ? body : Buffer.from(body ?? '');
  if (data.length > MAX_BYTES) throw requestTooLarge();
  const attributes = Object.entries(headers).flatMap(([name, value]) => attributesOf(name, value));
  if (attributes.length > MAX_ATTRIBUTES)
    throw tooLarge(
      `the ${String(MAX_ATTRIBUTES)} attributes of ${String(MAX_TEXT_BYTES)} bytes that Pub/Sub allows`,
      'Leave some out with the option headers',
    );
  const isPlain = Buffer.byteLength(key) <= MAX_TEXT_BYTES && ORDERING_KEY.test(key);
  return {
    data,
    attributes: Object.fromEntries(attributes),
    orderingKey: isPlain ? key : hash('sha256', key),
  };
}

export function requestTooLarge(): Error {
  return tooLarge('the 10 MB that Pub/Sub allows', 'Have your handler deliver it in another way');
}

/** A long value goes in parts, `name.0`, `name.1` and so on. A consumer that does not join them finds no value, and not half of one. */
function attributesOf(name: string, value: string): (readonly [string, string])[] {
  const bytes = Buffer.byteLength(value);
  if (bytes <= MAX_TEXT_BYTES) return [[name, value]];
  // A character outside ASCII has up to four bytes.
  const parts = value.match(bytes === value.length ? /.{1,1024}/gs : /.{1,256}/gsu) ?? [];
  return parts.map((part, index) => [`${name}.${String(index)}`, part]);
}
