import type { Logger, OffsetSeed } from '@strandline/core';
import type pg from 'pg';
import type { PostgresConfig } from '../config/config.js';
import { endClient, type Connector } from '../connection/connection.js';
import type { DecoderOptions } from '../protocol/decoder.js';
import { postgresError } from '../config/errors.js';
import { checkOwner, type PostgresIdentity } from './identity.js';
import { findOutboxTable, type TableFacts } from '../catalog/outbox-table.js';
import {
  createPublication,
  createPublicationStatement,
  checkPublication,
  publicationMissing,
} from '../catalog/publication.js';
import { inspectServer, type ServerFacts } from '../catalog/server.js';
import { findSlot, hasSlot, slotMissing, type SlotFacts } from '../catalog/slot.js';
import { RowMapper } from '../protocol/row-mapper.js';
import { coverageStatement, readCoverage } from '../catalog/coverage.js';
import { parseLsn } from '../position/lsn.js';
import { walFacts } from '../position/wal-facts.js';

/** A checked server, and an SQL session with it. */
export interface Session {
  readonly sql: pg.Client;
  readonly server: ServerFacts;
  readonly table: TableFacts | null;
  readonly slot: SlotFacts | null;
  readonly identity: PostgresIdentity;
  /** The server's clock when the catalog was read, in microseconds since 2000-01-01 UTC. */
  readonly clock: bigint;
}

export interface SessionRequest {
  readonly connector: Connector;
  readonly config: PostgresConfig;
  readonly slot: string;
  readonly publication: string;
  readonly log: Logger;
}

/**
 * Connects, and checks everything that the stream will depend on: the server, the table and its columns, the
 * publication, the slot. Publication before slot: a slot can never decode a publication that is younger.
 *
 * @param saved the offset of a pipeline that ran before: it must belong here, and nothing is created for it
 */
export async function openSession(request: SessionRequest, saved: OffsetSeed | null): Promise<Session> {
  const sql = await request.connector.sql();
  try {
    const server = await inspectServer(request.connector, sql);
    if (saved !== null) checkOwner(saved, ownerOf(server, request), await hasSlot(sql, request.slot));
    const table = request.config.outbox && (await findOutboxTable(sql, request.config.outbox));
    if (table !== null) checkColumns(request, table, saved);
    const slot = await findSlot(sql, request.slot, server.version);
    await ensurePublication(request, { sql, server, table, slot }, saved);
    return await identify(request, { sql, server, table, slot });
  } catch (error) {
    await endClient(sql);
    throw error;
  }
}

/** Reads and checks the table and the publication again, on the same connection. */
export async function refreshSession(
  { sql, server, slot }: Session,
  request: SessionRequest,
): Promise<Session> {
  const { walEnd } = await walFacts(sql, request.slot);
  const table = request.config.outbox && (await findOutboxTable(sql, request.config.outbox));
  return identify(request, { sql, server: { ...server, walEnd }, table, slot });
}

type Found = Omit<Session, 'identity' | 'clock'>;

/** The fingerprint is taken before the publication is validated, so that a change in between shows at the next check. */
async function identify(request: SessionRequest, found: Found): Promise<Session> {
  const { sql, server, table } = found;
  const { publication, config } = request;
  const { coverage, clock } = await readCoverage(sql, {
    text: coverageStatement(publication, table, server.version),
  });
  if (!(await checkPublication(sql, publication, server.version, table, config)))
    throw publicationMissing(publication, table);
  const identity = {
    ...ownerOf(server, request),
    timeline: String(server.timeline),
    ...coverage,
    table: table?.name ?? '',
    tableOid: table === null ? '' : String(table.oid),
  };
  return { ...found, identity, clock };
}

function ownerOf(
  { systemIdentifier: system, database }: ServerFacts,
  { slot }: SessionRequest,
): Pick<PostgresIdentity, 'source' | 'system' | 'database' | 'slot'> {
  return { source: 'postgres', system, database, slot };
}

/**
 * Throws `PG_COLUMN_MISSING` for a mapping that the table does not fit, unless the backlog still might: rows from before
 * a column was dropped or the table was replaced can only be read with the old mapping.
 */
function checkColumns({ config, log }: SessionRequest, table: TableFacts, saved: OffsetSeed | null): void {
  try {
    if (config.outbox !== null) new RowMapper(config.outbox, table.name, table.columns, config.nullKey);
  } catch (error) {
    if (saved === null) throw error;
    const { tableOid, tableSince } = saved.identity;
    if (!table.layout.includes(null) && tableOid === String(table.oid) && tableSince === undefined)
      throw error;
    log.warn(
      { reason: (error as Error).message },
      'a mapped column is missing: the pipeline will stop at the first row without it',
    );
  }
}

async function ensurePublication(
  request: SessionRequest,
  { sql, server, table, slot }: Found,
  saved: OffsetSeed | null,
): Promise<void> {
  const { config, publication: name } = request;
  if (await checkPublication(sql, name, server.version, table, config)) return;
  if (slot !== null) {
    throw postgresError(
      'PG_PUBLICATION_MISSING',
      `The replication slot ${request.slot} is there, its publication ${name} is not.`,
      `Run as the table's owner: ${createPublicationStatement(name, table)}; The next start checks whether rows were missed meanwhile.`,
    );
  }
  if (saved !== null)
    throw slotMissing(request.slot, `, nor its publication ${name}, though the pipeline has an offset`);
  if (!config.create) throw publicationMissing(name, table);
  await createPublication(sql, name, table);
  request.log.info({ publication: name }, 'created the publication');
}

/** What the decoder has to know of a checked server. */
export function decoderOptions(
  { table, server, identity, slot }: Session,
  config: PostgresConfig,
): DecoderOptions {
  return {
    table: table &&
      config.outbox && {
        outbox: config.outbox,
        oid: table.oid,
        name: table.name,
        since: parseLsn(identity['tableSince'] ?? '') ?? 0n,
        catalog: { layout: table.layout, readAt: server.walEnd },
      },
    messages: config.messages,
    nullKey: config.nullKey,
    encoding: server.encoding,
    twoPhaseSlot: slot?.twoPhase === true ? identity.slot : undefined,
  };
}
