import { createHash } from 'node:crypto';
import type { KeyMapping } from '@strandline/core';
import { describeField } from './outbox-field.js';
import { keyFields, type OutboxTable } from './outbox-options.js';
import { TablePattern } from './table-pattern.js';

/** @param fold given if the source normalizes each part of a key */
export function tableKeyMapping(
  outbox: Pick<OutboxTable, 'table' | 'key' | 'selectors' | 'type' | 'payload' | 'payloadFormat'>,
  fold?: (part: string) => string,
): KeyMapping {
  const { table, key, selectors, type = '', payload = '', payloadFormat = '' } = outbox;
  const content = [
    describeField({ column: type, ...selectors?.type }),
    describeField({ column: payload, ...selectors?.payload }),
    payloadFormat,
  ];
  return {
    description: `${describeKey(outbox)} of ${table}${fold === undefined ? '' : ', folded'}`,
    isComputed: typeof key === 'function',
    ...(typeof key === 'function' && { functions: [key] }),
    contents: { [table]: content.join(', ') },
    lacksTypes: outbox.type === undefined,
  };
}

/**
 * Whether a recorded description names only tables other than these. It has the names as they were configured, so one without a
 * schema stands for every schema. Whatever follows an " of " counts as a name, since a column may have that word too.
 *
 * @param labels `schema.table`
 */
export function mapsOtherTables(description: string, labels: readonly string[]): boolean {
  const names = [
    ...description.matchAll(/ of (?=(.+?)(?:, folded)?(?: and (?:columns?|fields?|function) |$))/gs),
  ].map(([, name = '']) => name);
  // `outbox` is recorded without its quotes, and the entries of `outboxes` with them.
  const isOurs = (name: string, label: string): boolean =>
    `.${label}`.toLowerCase().endsWith(`.${name}`.toLowerCase()) ||
    [name, `*.${name}`].some((text) => new TablePattern(text, '', true).matchesLabel(label));
  return names.length > 0 && !names.some((name) => labels.some((label) => isOurs(name, label)));
}

function describeKey(outbox: Pick<OutboxTable, 'key' | 'selectors'>): string {
  const { key } = outbox;
  const fields = keyFields(outbox);
  const noun = fields.some(({ path }) => path !== undefined) ? 'field' : 'column';
  const names = fields.map(describeField).join(', ');
  if (typeof key === 'string') return `${noun} ${names}`;
  if (typeof key === 'object') return `${noun}s (${names})`;
  // Formatters and transpilers change these characters. The text itself may hold a secret, so only its hash is kept.
  const text = key
    .toString()
    .replaceAll(/[\s;,()]/g, '')
    .replaceAll('"', "'");
  return `function ${createHash('sha256').update(text).digest('hex').slice(0, 12)}`;
}
