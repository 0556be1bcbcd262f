import { warning, type OffsetSeed } from '@strandline/core';
import { endDryRun, logTableChanges, movedTable, type OutboxSet } from '@strandline/source-kit';
import type pg from 'pg';
import type { PostgresConfig } from '../config/config.js';
import type { DecoderOptions } from '../protocol/decoder.js';
import { PostgresSourceError } from '../config/errors.js';
import { checkOwner, type PostgresIdentity } from './identity.js';
import { findOutboxTable, type MappedTable, type TableFacts } from '../catalog/table.js';
import { findMatches, resolveOutboxes } from '../catalog/outboxes.js';
import {
  createPublication,
  createPublicationStatement,
  checkPublication,
  publicationMissing,
} from '../catalog/publication.js';
import { rowsMayMove } from '../catalog/progress-columns.js';
import { inspectServer, type ServerFacts } from '../catalog/server.js';
import { hasSlot, slotMissing, type SlotFacts } from '../catalog/slot.js';
import { checkColumns } from '../protocol/row-mapper.js';
import { coverageStatement, readCoverage } from '../catalog/coverage.js';
import { formatLsn, parseLsn } from '../position/lsn.js';
import { walFacts } from '../catalog/wal.js';
import { findReadableSlot } from './copied-slot.js';
import { refuseLostCommits, type Resumption } from './lost-commits.js';
import { refuseOtherPipeline, tableFields } from './whose-offset.js';
import { checkNewEntries, readOutboxes, type OutboxesState } from './outboxes-state.js';
import { formatOids } from './renamed-tables.js';
import type { SessionRequest } from './session-request.js';

/** An SQL session, with the catalog facts that were read and checked on it. */
export interface CheckedSession {
  readonly sql: pg.Client;
  readonly server: ServerFacts;
  /** The table of the `outbox` option. */
  readonly table: TableFacts | null;
  readonly outboxes: OutboxesState | null;
  /** The publication is FOR ALL TABLES, on a server that allows exceptions from that. */
  readonly allowsExceptions: boolean;
  /** As `findReadableSlot` has found it. */
  readonly slot: SlotFacts | null;
  readonly identity: PostgresIdentity;
  /** The server's clock when the catalog was read, in microseconds since 2000-01-01 UTC. */
  readonly clock: bigint;
}

/**
 * Connects, and checks everything that the stream depends on: the server, the table and its columns, the publication
 * and the slot. The publication is created before the slot, because a slot cannot decode WAL that predates its
 * publication.
 *
 * @param saved the offset of a pipeline that has run. It must belong to this server, and nothing is created for it.
 * @param resumption the position at which reading will resume. Lost commits are reported first, because the failover or
 *   restore that lost them may also have taken the slot, the publication or the table.
 */
export async function openSession(
  request: SessionRequest,
  saved: OffsetSeed | null,
  resumption: Resumption | null = null,
): Promise<CheckedSession> {
  const sql = await request.connector.sql();
  try {
    const server = await inspectServer(request.connector, sql);
    if (saved !== null) checkOwner(saved, ownerOf(server, request), await hasSlot(sql, request.slot));
    if (resumption !== null) await refuseLostCommits({ sql, server }, request, resumption);
    const table = request.config.outbox && (await findOutboxTable(sql, request.config.outbox));
    if (table !== null) checkMapping(request, table, saved);
    const set = await resolveOutboxes(sql, request.config.outboxes, table);
    if (saved !== null) refuseMovedTable(saved, table, set);
    // A reader may start at a bookmark from before the tables changed.
    if (resumption?.role === 'owner' && saved !== null)
      await refuseOtherPipeline(sql, saved, tableFields(table, set));
    const tables = set === null ? [] : await findMatches(sql, set);
    // A reader cannot know which entries are new.
    if (set !== null && (saved !== null || request.config.create))
      checkNewEntries({ set, tables }, saved?.identity ?? {}, request);
    const found = { sql, server, table, set, slot: await findReadableSlot({ sql, server }, request) };
    return await identify(request, found, () => addPublication(request, found, tables, saved));
  } catch (error) {
    await request.connector.release(sql);
    throw error;
  }
}

/** Reads and checks the table and the publication again, on the same connection. */
export async function refreshSession(
  { sql, server, slot, outboxes }: CheckedSession,
  request: SessionRequest,
): Promise<CheckedSession> {
  const { walEnd } = await walFacts(sql, request.slot);
  const table = request.config.outbox && (await findOutboxTable(sql, request.config.outbox));
  const set = outboxes?.set ?? null;
  const session = await identify(request, { sql, server: { ...server, walEnd }, table, set, slot });
  const names = (state: OutboxesState | null): string[] => state?.tables.map((one) => one.table.name) ?? [];
  logTableChanges(request.log, names(outboxes), names(session.outboxes));
  return session;
}

/** Every table that the session streams. */
export function tablesOf(
  { table, outboxes }: Pick<CheckedSession, 'table' | 'outboxes'>,
  { outbox }: PostgresConfig,
): readonly MappedTable[] {
  return [...(table === null || outbox === null ? [] : [{ table, outbox }]), ...(outboxes?.tables ?? [])];
}

interface CatalogFacts extends Pick<CheckedSession, 'sql' | 'server' | 'table' | 'slot'> {
  readonly set: OutboxSet | null;
}

/** The fingerprint is taken before the publication is validated, so that a change in between shows at the next check. */
async function identify(
  request: SessionRequest,
  { set, ...found }: CatalogFacts,
  onMissing?: () => Promise<void>,
): Promise<CheckedSession> {
  const { sql, server, table } = found;
  const { publication, config } = request;
  const { coverage, clock } = await readCoverage(sql, {
    text: coverageStatement(publication, table, server.version),
  });
  const single = tablesOf({ table, outboxes: null }, config);
  const checked = await checkPublication(sql, publication, single, config);
  if (checked === null) {
    if (onMissing === undefined) throw publicationMissing(publication, single);
    await onMissing();
    return identify(request, { set, ...found });
  }
  const outboxes = set && (await readOutboxes(sql, set, checked, request, server.version));
  const allowsExceptions = checked.allTables && server.version >= 190_000;
  const mayMove = tablesOf({ table, outboxes }, config).some((one) =>
    rowsMayMove(one.table.columns, one.outbox.id),
  );
  const identity = {
    ...ownerOf(server, request),
    timeline: String(server.timeline),
    ...coverage,
    table: table?.name ?? '',
    tableOid: table === null ? '' : String(table.oid),
    // Recovery then looks for a repeat of every id, not only of integers.
    ...(mayMove && { rowsMayMove: 'true' }),
    ...(allowsExceptions && { exceptionsSince: formatLsn(server.walEnd) }),
    ...(outboxes && {
      outboxes: outboxes.set.description,
      outboxesVersion: outboxes.fingerprint,
      outboxesOids: formatOids(outboxes.tables),
    }),
  };
  return { ...found, outboxes, allowsExceptions, identity, clock };
}

function refuseMovedTable({ identity }: OffsetSeed, table: TableFacts | null, set: OutboxSet | null): void {
  const moved = movedTable(identity, tableFields(table, set));
  if (moved === null) return;
  throw new PostgresSourceError(
    'PG_CONFIG',
    `The table ${moved} has moved between the options outbox and outboxes, which would change its event ids and idempotency keys.`,
    'Move it back. Both options can be given together, and a pattern in outboxes skips the table of outbox.',
  );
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
function checkMapping({ config, log }: SessionRequest, table: TableFacts, saved: OffsetSeed | null): void {
  try {
    if (config.outbox !== null) checkColumns(config.outbox, table.name, table.columns);
  } catch (error) {
    if (saved === null) throw error;
    const { tableOid, tableSince } = saved.identity;
    if (!table.layout.includes(null) && tableOid === String(table.oid) && tableSince === undefined)
      throw error;
    log.warn(
      {
        reason: (error as Error).message,
        ...warning(
          'PG_COLUMN_MISSING',
          'Once the backlog is delivered, correct the mapping, or add the column.',
        ),
      },
      'a mapped column is missing: rows without it are undeliverable',
    );
  }
}

/** Creates a missing publication, or throws if that would hide a gap. */
async function addPublication(
  request: SessionRequest,
  { sql, table, set, slot }: CatalogFacts,
  matches: readonly MappedTable[],
  saved: OffsetSeed | null,
): Promise<void> {
  const { config, publication: name } = request;
  const single = tablesOf({ table, outboxes: null }, config);
  const tables = [...single, ...matches];
  if (slot !== null) {
    throw new PostgresSourceError(
      'PG_PUBLICATION_MISSING',
      `The replication slot ${request.slot} exists, but its publication ${name} does not.`,
      `Run as the table's owner: ${createPublicationStatement(name, tables)}; The next start checks whether rows were missed meanwhile.`,
    );
  }
  if (saved !== null)
    throw slotMissing(
      request.slot,
      `, and neither does its publication ${name}, although the pipeline has an offset`,
    );
  if (!config.create) throw publicationMissing(name, tables);
  endDryRun(request);
  await createPublication(sql, name, tables, set?.hasPattern === true);
  request.log.info({ publication: name }, 'created the publication');
}

export function decoderOptions(
  { table, outboxes, server, identity, slot }: CheckedSession,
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
    outboxes: outboxes && {
      set: outboxes.set,
      layouts: new Map(outboxes.tables.map((one) => [one.table.oid, one.table.layout])),
      readAt: server.walEnd,
    },
    messages: config.messages,
    nullKey: config.nullKey,
    encoding: server.encoding,
    twoPhaseSlot: slot?.twoPhase === true ? identity.slot : undefined,
  };
}
