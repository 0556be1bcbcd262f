import type { KeyMapping } from '@strandline/core';
import { tableKeyMapping } from '@strandline/source-kit';
import type { OutboxMessages, PostgresConfig } from './config.js';

/** A source may read a table, logical messages, or both. */
export function keyMappingOf({ outbox, messages }: PostgresConfig): KeyMapping {
  const mappings = [
    ...(outbox === null ? [] : [tableKeyMapping(outbox)]),
    ...(messages === null ? [] : [messageKeyMapping(messages)]),
  ];
  return {
    description: mappings.map(({ description }) => description).join(' and '),
    isComputed: mappings.some(({ isComputed }) => isComputed),
    couldProduce: (event) => mappings.some((mapping) => mapping.couldProduce(event)),
  };
}

function messageKeyMapping({ key, prefix }: OutboxMessages): KeyMapping {
  return {
    description: `field ${key} of messages ${prefix}`,
    isComputed: false,
    couldProduce: ({ table }) => table === prefix,
  };
}
