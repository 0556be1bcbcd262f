import type { KeyMapping } from '@strandline/core';
import { safeParseConfig } from '@strandline/core/schemas';
import { z } from 'zod';
import { tableKeyMapping } from './key-mapping.js';
import type { OutboxTable, OutboxTableOptions } from './outbox-options.js';
import { tableLabel, tableNameOf } from './table-name.js';

/** The mapping of one or more tables in `outboxes`. */
export interface OutboxesOptions extends Omit<OutboxTableOptions, 'table'> {
  /** A table, a pattern such as `tenant_*.outbox`, or a list of them. An unquoted `*` matches any characters. */
  readonly table?: string | readonly string[];
}

/** The schema of `outboxes`. Its result has one entry for each name or pattern. */
export function outboxesSchema(outbox: z.ZodType<OutboxTable>): z.ZodType<readonly OutboxTable[]> {
  return z
    .unknown()
    .optional()
    .transform((given, context) => {
      if (given === undefined) return [];
      const isList = Array.isArray(given);
      const mappings: unknown[] = isList ? given : [given];
      if (mappings.length === 0)
        context.addIssue({ code: 'custom', message: 'must name at least one table' });
      return mappings.flatMap((mapping, index) => {
        const results = withOneTableEach(mapping).map((one) => safeParseConfig(outbox, one));
        for (const issue of results.find(({ success }) => !success)?.error?.issues ?? [])
          context.addIssue({ ...issue, path: isList ? [index, ...issue.path] : issue.path });
        return results.flatMap(({ data }) => data ?? []);
      });
    });
}

function withOneTableEach(mapping: unknown): unknown[] {
  if (typeof mapping !== 'object' || mapping === null || !('table' in mapping)) return [mapping];
  const { table } = mapping;
  if (!Array.isArray(table) || table.length === 0) return [mapping];
  return table.map((name: unknown) => ({ ...mapping, table: name }));
}

interface Outboxes {
  readonly outbox: OutboxTable | null;
  readonly outboxes: readonly OutboxTable[];
}

/** Every mapping of a source. */
export function mappingsOf({ outbox, outboxes }: Outboxes): readonly OutboxTable[] {
  return outbox === null ? outboxes : [outbox, ...outboxes];
}

/** @param fold given if the source normalizes each part of a key */
export function tableKeyMappings(
  { outbox, outboxes }: Outboxes,
  fold?: (part: string) => string,
): KeyMapping[] {
  const labelled = outbox === null ? [] : [{ ...outbox, table: tableLabel(tableNameOf(outbox)) }];
  return [...labelled, ...outboxes].map((mapping) => tableKeyMapping(mapping, fold));
}

/** The key mapping of a source that has several. */
export function anyKeyMapping(mappings: readonly KeyMapping[]): KeyMapping {
  return {
    description: mappings.map(({ description }) => description).join(' and '),
    isComputed: mappings.some(({ isComputed }) => isComputed),
    functions: mappings.flatMap(({ functions = [] }) => functions),
    contents: Object.fromEntries(mappings.flatMap(({ contents = {} }) => Object.entries(contents))),
    lacksTypes: mappings.every(({ lacksTypes }) => lacksTypes),
  };
}
