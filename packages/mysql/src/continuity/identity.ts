import { MOVED_HERE, parseIdentity, type GapWays, type Offset, type SourceIdentity } from '@strandline/core';
import { leavingTables, movedOrShared, movedTable } from '@strandline/source-kit';
import type { ServerFacts } from '../catalog/server.js';
import { anchorOf, type SourceTables } from '../catalog/source-tables.js';
import { MysqlSourceError } from '../config/errors.js';
import { recover } from '../config/remedies.js';

/** The server and table to which an offset belongs. */
export interface MysqlIdentity extends SourceIdentity {
  readonly source: 'mysql';
  readonly flavour: string;
  readonly server: string;
  readonly table: string;
}

export function identityOf(facts: ServerFacts, tables: SourceTables): MysqlIdentity {
  const { flavour, server, serverId, galera } = facts;
  const outboxes = tables.outboxes && { outboxes: tables.outboxes.set.description };
  const origin = flavour === 'mariadb' && { serverId };
  const node = galera && {
    ...(galera.cluster !== '' && { galera: galera.cluster }),
    galeraGtids: galera.sharedDomain === null ? 'own' : 'shared',
  };
  return { source: 'mysql', flavour, server, ...origin, ...node, table: anchorOf(tables).label, ...outboxes };
}

const OWNER_FIELDS = ['source', 'flavour', 'table'] as const;

/** Throws unless the offset belongs to this table. The continuity check decides whether it fits this server. */
export function checkIdentity(
  { identity: saved, watermark }: Pick<Offset, 'identity' | 'watermark'>,
  here: MysqlIdentity,
): void {
  const names = parseIdentity(saved);
  const field = OWNER_FIELDS.find((name) => names[name] !== here[name]);
  if (field === undefined) return;
  const moved = field === 'table' ? movedTable(saved, here) : null;
  if (moved !== null) {
    throw new MysqlSourceError(
      'MYSQL_CONFIG',
      `The table ${moved} has moved between the options outbox and outboxes, which would change its event ids and idempotency keys.`,
      'Move it back. Both options can be given together, and a pattern in outboxes skips the table of outbox.',
    );
  }
  throw foreign(
    `another ${field === 'flavour' ? 'kind of server' : field}: ` +
      `it was saved for ${String(names[field])}, but this is ${here[field]}`,
    watermark,
    field === 'table'
      ? [
          `only the table was renamed${'outboxes' in here ? ', or the outbox option added or removed' : ''}`,
          leavingTables(watermark),
        ]
      : undefined,
  );
}

export function foreign(owner: string, position: string, orElse?: GapWays['orElse']): Error {
  const others = orElse === undefined ? [] : [orElse];
  return new MysqlSourceError(
    'MYSQL_OFFSET_FOREIGN',
    `The position belongs to ${owner}.`,
    recover({ around: (steps) => movedOrShared(...others, [MOVED_HERE, steps]), orElse }),
    { position },
  );
}
