import type { Offset, SourceIdentity } from '@strandline/core';
import type { ServerFacts } from '../catalog/server.js';
import type { TableFacts } from '../catalog/table.js';
import { mysqlError } from '../config/errors.js';
import { RECOVER, setOffset } from '../config/remedies.js';

/** What an offset of this source says about where it belongs. */
export interface MysqlIdentity extends SourceIdentity {
  readonly source: 'mysql';
  readonly flavour: string;
  readonly server: string;
  readonly table: string;
}

export function identityOf(facts: ServerFacts, table: TableFacts): MysqlIdentity {
  return { source: 'mysql', flavour: facts.flavour, server: facts.server, table: table.label };
}

const OWNER_FIELDS = ['source', 'flavour', 'table'] as const;

/** Throws unless the offset is of this table. Whether it fits this server is for the continuity check to say. */
export function checkIdentity(
  { identity: saved, watermark }: Pick<Offset, 'identity' | 'watermark'>,
  here: MysqlIdentity,
): void {
  const field = OWNER_FIELDS.find((name) => saved[name] !== here[name]);
  if (field === undefined) return;
  throw foreign(
    `another ${field === 'flavour' ? 'kind of server' : field}: ${String(saved[field])}, and this is ${here[field]}`,
    watermark,
    field === 'table'
      ? `If the table was renamed and all rows from before that have been handled, run ${setOffset(watermark)}. `
      : '',
  );
}

export function foreign(owner: string, position: string, advice = ''): Error {
  return mysqlError(
    'MYSQL_OFFSET_FOREIGN',
    `The position belongs to ${owner}.`,
    `Correct the connection or the name of the pipeline. ${advice}${RECOVER}`,
    { position },
  );
}
