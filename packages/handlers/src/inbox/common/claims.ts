import type { HandlerEnvironment } from '@strandline/core';
import {
  claimDigest,
  claimsName,
  environmentOf,
  insertClaims,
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
  type Role,
} from './claim-rows.js';
import type { Database } from './database.js';
import { errorKind } from './driver-errors.js';
import { environmentError } from './errors.js';
import type { ValidOptions } from './options.js';

export interface Claimant {
  readonly pipeline: string;
  /** Null for a new pipeline, which gets one at its start. */
  readonly environment: HandlerEnvironment | null;
  /** The role that this process has seen it have, in case the table has been emptied since. */
  readonly had?: Role | undefined;
}

/** What the table says about one pipeline. */
interface Standing {
  readonly own: ClaimRow | undefined;
  readonly others: readonly ClaimRow[];
  /** It has records that no claim accounts for, so a release up to 0.7.0 wrote them. Only read if it can matter. */
  readonly hasUnclaimed: boolean;
  readonly rows: readonly ClaimRow[];
}

/** Decides whether an environment may record effects in the inbox's table. `claim-rows.ts` describes the rows. */
export class Claims {
  readonly #database: Database<unknown>;
  readonly #options: ValidOptions;

  constructor(database: Database<unknown>, options: ValidOptions) {
    this.#database = database;
    this.#options = options;
  }

  /**
   * The role that `take` would give. Changes nothing.
   * @throws `INBOX_ENVIRONMENT`
   */
  async peek(claimant: Claimant): Promise<Role> {
    const standing = await this.#read(claimant).catch((error: unknown): Standing => {
      if (errorKind(error) !== 'table-missing') throw error;
      return { own: undefined, others: [], hasUnclaimed: false, rows: [] };
    });
    return this.#judge(claimant, standing);
  }

  /**
   * Stores the claim unless it exists, which takes one query. The table must exist.
   * @throws `INBOX_ENVIRONMENT`
   */
  async take(claimant: Claimant): Promise<Role> {
    const { dialect, name: table } = await this.#database.table();
    let failed: { readonly statement: string; readonly error: unknown } | undefined;
    for (;;) {
      const standing = await this.#read(claimant);
      const role = await this.#judge(claimant, standing);
      const missing = this.#rowsFor(claimant, role).filter(
        ({ name, digest }) => !standing.rows.some((row) => row.name === name && row.digest === digest),
      );
      if (missing.length === 0) return role;
      const statement = insertClaims(dialect, table, missing);
      // Each library reports a duplicate in its own way. If another process came first, the table has changed.
      if (statement === failed?.statement) throw failed.error;
      try {
        await this.#sql(statement);
        return role;
      } catch (error) {
        failed = { statement, error };
      }
    }
  }

  async #judge(claimant: Claimant, standing: Standing): Promise<Role> {
    const role = roleOf(claimant, standing, this.#options.severalEnvironments);
    if (role === null) throw await this.#refusal(claimant, standing);
    return role;
  }

  #rowsFor({ pipeline, environment }: Claimant, role: Role): ClaimRow[] {
    if (environment === null) return [];
    const [, name] = this.#namesOf(pipeline);
    const digest = claimDigest(environment.id);
    return [
      ...(role === 'first' || role === 'earlier' ? [{ name: pipeline, digest: SEAT }] : []),
      { name: pipeline, digest, role },
      ...(name === undefined || role === 'apart' ? [] : [{ name, digest: labelDigest(digest) }]),
    ];
  }

  #namesOf(pipeline: string): string[] {
    return [...new Set([pipeline, this.#options.name ?? pipeline])];
  }

  async #read({ pipeline, environment }: Claimant): Promise<Standing> {
    const { dialect, name: table } = await this.#database.table();
    const names = this.#namesOf(pipeline);
    const digest = environment && claimDigest(environment.id);
    const withRecordsOf = async (recorded: readonly string[]): Promise<Standing> => {
      const rows = readClaims(await this.#sql(selectClaims(dialect, table, names)));
      const claims = rows.filter(({ name, role }) => name === pipeline && role !== undefined);
      const isClaimed = (name: string): boolean =>
        rows.some((row) => row.name === name && row.role !== 'apart');
      return {
        own: claims.find((claim) => claim.digest === digest),
        others: claims.filter((claim) => claim.digest !== digest),
        hasUnclaimed: !recorded.every(isClaimed),
        rows,
      };
    };
    const standing = await withRecordsOf([]);
    const isSettled = standing.own !== undefined && standing.own.role !== 'apart';
    if (isSettled || this.#options.severalEnvironments) return standing;
    const recorded: string[] = [];
    for (const name of names) {
      const found = await this.#sql(
        `SELECT 1 AS found FROM ${table} WHERE ${isUnder(dialect, [name])} LIMIT 1`,
      );
      if (found.length > 0) recorded.push(name);
    }
    // Another thread may have claimed the table and recorded an event since the first query.
    return recorded.length === 0 ? standing : withRecordsOf(recorded);
  }

  async #refusal(claimant: Claimant, { others, rows }: Standing): Promise<Error> {
    const { dialect, name: table } = await this.#database.table();
    const { pipeline, environment } = claimant;
    const [[database = ''] = []] = await this.#sql(`SELECT ${dialect.database} AS db`);
    const [, name] = this.#namesOf(pipeline);
    const labels = rows.filter((row) => row.name === pipeline).map(({ digest }) => labelDigest(digest));
    const claims = [
      isAmong(dialect, [claimsName(pipeline)]),
      ...(name === undefined || labels.length === 0 ? [] : [isRow(dialect, name, labels)]),
    ];
    const dropClaims = `DELETE FROM ${table} WHERE ${claims.join(' or ')}`;
    // Another pipeline would apply its events again without its records.
    const isUsed = rows.some((row) => row.name === name && isLabel(row) && !labels.includes(row.digest));
    const names = isUsed ? [pipeline] : this.#namesOf(pipeline);
    const role = environment?.keyPart === null ? 'earlier' : 'first';
    // The next start adds the label.
    const own = this.#rowsFor(claimant, role).filter((row) => !isLabel(row));
    return environmentError({
      pipeline,
      name,
      table,
      database,
      others: others.map(environmentOf),
      clear: `${dropClaims} or ${isUnder(dialect, names)} or ${isApart(dialect, names)};`,
      keep: own.length === 0 ? null : `${dropClaims}; ${insertClaims(dialect, table, own)};`,
    });
  }

  /** Each statement commits by itself, so that a query sees what others have committed since the last one. */
  #sql(text: string): Promise<string[][]> {
    return this.#database.within((sql) => sql(text));
  }
}

/**
 * Null for a refusal. The environment that came first is never stopped by one that has joined it with the option, and the option
 * changes no existing claim, so its records stay where they are.
 */
function roleOf(
  { environment, had }: Claimant,
  { own, others, hasUnclaimed }: Standing,
  isShared: boolean,
): Role | null {
  const isAlone = others.length === 0 && !hasUnclaimed;
  const role = own?.role ?? (had === 'apart' ? had : undefined);
  if (role === 'first' || role === 'earlier') return role;
  if (role !== undefined) return isShared || isAlone ? role : null;
  const isEarlier = environment?.keyPart === null;
  if (!isEarlier && had === undefined) return isShared ? 'apart' : isAlone ? 'first' : null;
  // From here on, the records without a claim may be its own.
  const holder = others.find((other) => other.role !== 'apart');
  if (holder !== undefined) return !isShared ? null : holder.role === 'first' ? 'apart' : 'beside';
  if (others.length > 0 && !isShared && !hasUnclaimed) return null;
  return isEarlier ? 'earlier' : 'first';
}
