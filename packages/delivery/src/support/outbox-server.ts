import type { SourceIdentity } from '@strandline/core';

/** Whether the source reads an outbox table, in whose log each insert occurs once. */
export function hasOutboxTable({ table = '', outboxes }: SourceIdentity): boolean {
  return table !== '' || outboxes !== undefined;
}

/** Names the server on which a transaction's id is unique. Empty if it has only a server id, which a cluster's nodes can share. */
export function outboxServerOf({ system, database = '', server = '' }: SourceIdentity): string {
  if (system !== undefined) return `${system} ${database}`;
  return server.startsWith('server_id ') ? '' : server;
}
