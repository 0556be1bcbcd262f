import type { PipelineResource, RemovalScope } from '@strandline/core';
import {
  apartName,
  claimDigest,
  claimsName,
  isAmong,
  isApart,
  isLabel,
  isRow,
  isUnder,
  labelDigest,
  readClaims,
  SEAT,
  selectClaims,
  type ClaimRow,
} from './claim-rows.js';
import { errorKind } from './driver-errors.js';
import type { InboxTable, TableDialect } from './table.js';

/** Rows for each statement, so that no transaction is long. */
const BATCH = 10_000;

const NAMED = 'it has an explicit name, which other pipelines may share';
const FOREIGN = 'another environment may have recorded them';
const DENIED = "it is in another database, where the inbox's user may not delete";

export interface Removal extends Partial<RemovalScope> {
  /** The inbox's option. */
  readonly name: string | null;
  /** The pipeline, and then its replays. */
  readonly pipelines: readonly string[];
  /** Whether the table is in the database of the pipeline's source. */
  readonly isHome: boolean;
}

/** Conditions for the rows of one removal. */
interface Selection {
  /** The records under the plain names. Null if the environment has recorded apart. */
  readonly plain: string | null;
  /** Why those must stay. */
  readonly shared: string | undefined;
  /** Records under other names, which go in any case, as the claims do. */
  readonly apart: readonly string[];
  readonly claims: readonly string[];
}

/**
 * The inbox rows of a pipeline. The table stays: it may hold other pipelines' rows.
 *
 * A reset takes them all from the database that it resets, since a copy has production's. Otherwise an environment takes only its
 * own, because its handler may lead to production's database.
 */
export async function inboxResources(table: InboxTable, removal: Removal): Promise<PipelineResource[]> {
  const { sql, dialect, name: quoted } = table;
  const [pipeline = ''] = removal.pipelines;
  const name = `inbox ${removal.name ?? pipeline} in ${quoted}`;
  const isSpared = !removal.isHome && removal.environment !== undefined;
  try {
    const rows = readClaims(await sql(selectClaims(dialect, quoted, [pipeline, removal.name ?? pipeline])));
    const { plain, shared, apart, claims } = select(dialect, removal, rows);
    // A reset runs a denied statement as the administrator of its own database.
    const isDenied =
      removal.isReset === true && isSpared && (await dialect.lacking(sql, table.table)).includes('delete');
    const kept = isDenied ? DENIED : undefined;
    if (plain === null) return await listed(table, name, apart, claims, kept);
    if (shared === undefined) return await listed(table, name, [plain, ...apart], claims, kept);
    return [
      ...(await listed(table, name, [plain], [], shared)),
      ...(await listed(table, `claim of ${pipeline} on ${quoted}`, apart, claims, kept)),
    ];
  } catch (error) {
    if (errorKind(error) === 'table-missing' || errorKind(error) === 'database-missing') return [];
    if (errorKind(error) !== 'privilege') throw error;
    // Without a look at the claims, it is unknown whose records these are.
    const { plain, shared, apart, claims } = select(dialect, removal, []);
    const all = [...(plain === null ? [] : [plain]), ...apart, ...claims];
    return [resource(table, name, all, undefined, isSpared ? FOREIGN : shared)];
  }
}

/** Deletes what any environment has stored under a pipeline's name, for an inbox that a reset cannot ask. */
export function deleteRecordsOf(dialect: TableDialect, table: string, pipeline: string): string {
  const names = [pipeline, `${pipeline}-replay`];
  const claims = isAmong(dialect, [claimsName(pipeline)]);
  return `delete from ${table} where ${isUnder(dialect, names)} or ${isApart(dialect, names)} or ${claims};`;
}

function select(dialect: TableDialect, removal: Removal, rows: readonly ClaimRow[]): Selection {
  const { name, pipelines, environment, isHome } = removal;
  const [pipeline = ''] = pipelines;
  const names = name === null ? pipelines : [name];
  const plain = isUnder(dialect, names);
  const isNamed = name !== null && !pipelines.includes(name) && removal.clearsShared !== true;
  const shared = isNamed ? NAMED : undefined;
  if (isHome && removal.isReset === true) {
    const claimed = name === null || isNamed ? [pipeline] : [pipeline, name];
    return {
      plain,
      shared,
      apart: [isApart(dialect, names)],
      claims: [isAmong(dialect, claimed.map(claimsName))],
    };
  }
  const digest = environment && claimDigest(environment.id);
  const own = rows.find((row) => row.name === pipeline && row.digest === digest);
  const hasSeat = own?.role === 'first' || own?.role === 'earlier';
  const claims =
    own === undefined ? [] : [isRow(dialect, pipeline, [own.digest, ...(hasSeat ? [SEAT] : [])])];
  if (own?.role === 'apart') {
    const apart = names.map((one) => apartName(one, own.digest));
    return { plain: null, shared: undefined, apart: [isUnder(dialect, apart)], claims };
  }
  const label = own && labelDigest(own.digest);
  const isUsed = rows.some((row) => row.name === name && isLabel(row) && row.digest !== label);
  // Records that stay need a label, or the next environment would take them for those of an earlier release.
  if (name !== null && label !== undefined && (isUsed || !isNamed))
    claims.push(isRow(dialect, name, [label]));
  // Records without a claim are those of a release up to 0.7.0. In another database, they can be production's.
  const mayBeForeign =
    rows.some(
      (row) => row.name === pipeline && row !== own && row.role !== undefined && row.role !== 'apart',
    ) ||
    (own === undefined && !isHome && environment !== undefined);
  return { plain, shared: mayBeForeign ? FOREIGN : isUsed ? NAMED : shared, apart: [], claims };
}

/** Nothing if there is no such row. The claims go last, so that a removal that is interrupted still knows whose records are left. */
async function listed(
  table: InboxTable,
  name: string,
  records: readonly string[],
  claims: readonly string[],
  shared: string | undefined,
): Promise<PipelineResource[]> {
  const count = await countRows(table, records);
  if (count === 0 && (await countRows(table, claims)) === 0) return [];
  const detail = count === 0 ? undefined : `${String(count)} ${count === 1 ? 'row' : 'rows'}`;
  return [resource(table, name, [...records, ...claims], detail, shared)];
}

function resource(
  table: InboxTable,
  name: string,
  conditions: readonly string[],
  detail: string | undefined,
  shared: string | undefined,
): PipelineResource {
  return {
    name,
    detail,
    shared,
    statement: `delete from ${table.name} where ${conditions.join(' or ')};`,
    async remove() {
      try {
        for (const where of conditions)
          for (let left = await countRows(table, [where]); left > 0; left -= BATCH)
            await table.sql(table.dialect.deleteSome(table.name, where, BATCH));
        return 'removed';
      } catch (error) {
        if (errorKind(error) === 'privilege') return 'denied';
        throw error;
      }
    },
  };
}

async function countRows({ sql, name }: InboxTable, conditions: readonly string[]): Promise<number> {
  if (conditions.length === 0) return 0;
  return Number((await sql(`select count(*) as n from ${name} where ${conditions.join(' or ')}`))[0]?.[0]);
}
