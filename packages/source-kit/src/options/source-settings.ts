import type { SourceSettings } from '@strandline/core';
import { keyFields, type OutboxTable } from './outbox-options.js';
import { mappingsOf } from './outboxes-options.js';

interface Login {
  readonly user?: string | undefined;
  /** A driver also takes a function. */
  readonly password?: unknown;
  readonly database?: string | undefined;
}

/** The settings that both databases have. */
export function commonSettings(
  config: { readonly outbox: OutboxTable | null; readonly outboxes: readonly OutboxTable[] },
  { user, password, database }: Login,
): Omit<SourceSettings, 'url' | 'start' | 'slot' | 'publication'> {
  const mappings = mappingsOf(config);
  return {
    user: user ?? null,
    password: typeof password === 'string' && password !== '' ? password : null,
    database: database ?? null,
    tables: mappings.map(({ table }) => table),
    hasSeveral: config.outboxes.length > 0,
    hasSnapshotFilter: mappings.some(({ snapshotWhere }) => snapshotWhere !== undefined),
    columns: mappings.flatMap((mapping) => {
      const { id, type = [], payload = [], headers = [], columns } = mapping;
      return [id, keyFields(mapping).map(({ column }) => column), type, payload, headers, columns].flat();
    }),
  };
}
