import { hash } from 'node:crypto';
import { namesInTable } from './expiry.js';
import type { TableDialect } from './table.js';

/*
 * A record does not say who wrote it, so an environment claims the table before its first effect. The claim is in the inbox's own
 * table, so that a copy or a restore has it together with the records, and it never expires. Releases up to 0.7.0 ignore these rows.
 *
 *     row      inbox                   event                                                recorded_at
 *     claim    PIPELINE:environment    a digest of the environment's id, and its beginning   1970, and a second for each role
 *     seat     PIPELINE:environment    zeros                                                1970
 *     label    NAME:environment        ones, and the same digest                            1970
 *
 * The first claim is inserted in one statement with the seat, so of two environments that start at once, one fails on the primary
 * key. The role is not in that key, so that an environment cannot have two. An inbox with a `name` adds a label, which says that
 * this claim has records under that name. Several pipelines can share the name, each with its label.
 */

/**
 * - `first`: it found no records, and has the plain names.
 * - `earlier`: the same for an environment of a release up to 0.7.0, which takes the records without a claim for its own.
 * - `beside`: a further one of such a release. It may have records under the plain names, where its older processes look for them.
 * - `apart`: any other further one. Its records have names of their own.
 */
const ROLES = ['first', 'earlier', 'beside', 'apart'] as const;
export type Role = (typeof ROLES)[number];

export const SEAT = '0'.repeat(64);
const LABEL = 'f'.repeat(32);
/** Bytes of the id that a claim keeps, for messages. */
const SHOWN = 16;
/** On MySQL the column has 64 characters, of which `@`, a tag and `:replaying` take 23. */
const LONGEST_STEM = 41;

export interface ClaimRow {
  /** The pipeline, or the inbox's `name`. */
  readonly name: string;
  readonly digest: string;
  /** Undefined for a seat or a label. */
  readonly role?: Role | undefined;
}

export function claimsName(name: string): string {
  return `${name}:environment`;
}

export function claimDigest(id: string): string {
  return (
    hash('sha256', id).slice(0, 64 - 2 * SHOWN) + Buffer.concat([Buffer.from(id)], SHOWN).toString('hex')
  );
}

export function labelDigest(claim: string): string {
  return LABEL + claim.slice(0, LABEL.length);
}

export function isLabel({ digest }: ClaimRow): boolean {
  return digest.startsWith(LABEL);
}

/** The beginning of the id of a claim's environment, which is the name of its database when it began. */
export function environmentOf({ digest }: ClaimRow): string {
  return /^[\w.-]*/.exec(Buffer.from(digest.slice(-2 * SHOWN), 'hex').toString())?.[0] ?? '';
}

/** The name under which an environment in the role `apart` records. */
export function apartName(name: string, digest: string): string {
  return stemOf(name) + digest.slice(0, 12);
}

export function selectClaims(dialect: TableDialect, table: string, names: readonly string[]): string {
  return `SELECT ${dialect.hex('event')} AS digest, ${dialect.milliseconds('recorded_at')} AS ms, CONCAT(inbox, '') AS claimed
    FROM ${table} WHERE ${isAmong(dialect, names.map(claimsName))}`;
}

export function readClaims(rows: readonly (readonly string[])[]): ClaimRow[] {
  return rows.map(([digest = '', ms, inbox = '']) => ({
    name: inbox.slice(0, -claimsName('').length),
    digest,
    // A row whose time someone has changed is still a claim.
    role:
      digest === SEAT || digest.startsWith(LABEL) ? undefined : (ROLES[Number(ms) / 1_000 - 1] ?? 'first'),
  }));
}

export function insertClaims(
  { literal, bytes, time }: TableDialect,
  table: string,
  rows: readonly ClaimRow[],
): string {
  const values = rows.map(({ name, digest, role }) => {
    const at = role === undefined ? 0 : (ROLES.indexOf(role) + 1) * 1_000;
    return `(${literal(claimsName(name))}, ${bytes(digest)}, ${time(at)})`;
  });
  return `INSERT INTO ${table} (inbox, event, recorded_at) VALUES ${values.join(', ')}`;
}

type Literals = Pick<TableDialect, 'literal'>;

export function isAmong({ literal }: Literals, values: readonly string[]): string {
  return `inbox in (${values.map(literal).join(', ')})`;
}

/** The condition for some of the rows above. */
export function isRow(dialect: TableDialect, name: string, digests: readonly string[]): string {
  return `(${isAmong(dialect, [claimsName(name)])} and event in (${digests.map(dialect.bytes).join(', ')}))`;
}

/** The condition for the records under these names, and the rows of their expiry. */
export function isUnder(dialect: Literals, names: readonly string[]): string {
  return isAmong(dialect, names.flatMap(namesInTable));
}

/** The same for all environments in the role `apart`. */
export function isApart({ literal }: Literals, names: readonly string[]): string {
  return names
    .map((name) => `inbox like ${literal(`${stemOf(name).replaceAll('_', '!_')}%`)} escape '!'`)
    .join(' or ');
}

function stemOf(name: string): string {
  return name.length <= LONGEST_STEM
    ? `${name}@`
    : `${name.slice(0, 32)}.${hash('sha256', name).slice(0, 8)}@`;
}
