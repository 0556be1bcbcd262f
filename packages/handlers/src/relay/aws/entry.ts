import { plainOrHashed } from '../shared/address.js';
import { BrokerRefusedError, tooLarge } from '../shared/errors.js';
import type { Message } from '../shared/message.js';

/** A message within the limits of SQS and SNS. */
export interface Entry {
  readonly body: string;
  /** The fields that both services name alike. */
  readonly fields: {
    readonly MessageGroupId: string;
    readonly MessageDeduplicationId: string;
    readonly MessageAttributes: Readonly<
      Record<string, { readonly DataType: string; readonly StringValue: string }>
    >;
  };
  /** The size that counts against the limit of a request. */
  readonly bytes: number;
}

const GROUP_ID = /^[\x21-\x7e]{1,128}$/;
const NOT_XML = /[^\t\n\r\x20-\ud7ff\ue000-\ufffd\u{10000}-\u{10ffff}]/u;
/** SNS accepts more, but then does not deliver the message to a queue with raw message delivery. */
const MAX_ATTRIBUTES = 10;
/** Left out in this order while there are too many attributes. */
const DISPENSABLE = ['position', 'table', 'tracestate'];
const DATA_TYPE = 'String';

/** @throws BrokerRefusedError `BROKER_MESSAGE`, `BROKER_TOO_LARGE` */
export function entryOf({ event, id, headers, body: payload }: Message, maxBytes: number): Entry {
  const [body, payloadEncoding] = bodyOf(payload);
  // An attribute cannot be empty.
  let attributes = Object.entries({ ...headers, payloadEncoding }).filter(([, value]) => value !== '');
  for (const name of DISPENSABLE)
    if (attributes.length > MAX_ATTRIBUTES) attributes = attributes.filter(([other]) => other !== name);
  // An event that fits in a replay must fit in a rebuild, so `replay` then stands for both attributes.
  if (attributes.length > MAX_ATTRIBUTES && 'rebuild' in headers && headers['rebuild'] === headers['replay'])
    attributes = attributes
      .filter(([name]) => name !== 'rebuild')
      .map(([name, value]) => [name, name === 'replay' ? `rebuild:${value}` : value]);
  if (attributes.length > MAX_ATTRIBUTES)
    throw new BrokerRefusedError(
      'BROKER_MESSAGE',
      `Event ${JSON.stringify(event.id)} needs ${String(attributes.length)} message attributes; the limit is ${String(MAX_ATTRIBUTES)}.`,
      'Add fewer with copyHeaders and headers, and retry the event.',
    );
  let bytes = Buffer.byteLength(body);
  const MessageAttributes: Record<string, { DataType: string; StringValue: string }> = {};
  for (const [name, value] of attributes) {
    MessageAttributes[name] = { DataType: DATA_TYPE, StringValue: value };
    bytes += name.length + DATA_TYPE.length + Buffer.byteLength(value);
  }
  if (bytes > maxBytes)
    throw tooLarge(
      `${String(maxBytes)} bytes: it has ${String(bytes)}`,
      'If the service allows more, raise maxBytes',
    );
  const MessageGroupId = plainOrHashed(event.key, GROUP_ID);
  return { body, fields: { MessageGroupId, MessageDeduplicationId: id, MessageAttributes }, bytes };
}

/** A body is at least one XML character. */
function bodyOf(payload: Message['body']): [body: string, encoding: string] {
  if (payload === null) return ['null', 'null'];
  if (payload.length === 0) return ['""', 'empty'];
  if (typeof payload === 'string' && !NOT_XML.test(payload)) return [payload, ''];
  return [Buffer.from(payload).toString('base64'), 'base64'];
}
