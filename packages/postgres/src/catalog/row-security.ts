import { advise, strandline } from '@strandline/core';
import type { QualifiedTable } from '@strandline/source-kit';
import { quoteName, quoteTable } from '@strandline/sql';
import type pg from 'pg';
import { PostgresSourceError } from '../config/errors.js';
import { setForSession } from '../connection/session-settings.js';
import { asOwner, type Owner } from './owners.js';
import { selectRow } from './query.js';

/*
 * A role sees every row of a table with row-level security if it has BYPASSRLS, owns the table, or has a permissive policy
 * `using (true)` and no restrictive one. Some managed services cannot give BYPASSRLS, so the policy is accepted too.
 *
 * The conditions below are on pg_class `c` and on pg_roles `g`, which is null for a role that does not exist yet.
 */

/** pg_policy.polcmd for SELECT and DELETE. */
type Command = 'r' | 'd';

function hasPolicy(command: Command, condition: string): string {
  return `exists (select from pg_policy p where p.polrelid = c.oid and p.polcmd in ('${command}', '*') and ${condition}
    and exists (select from unnest(p.polroles) r where r = 0 or pg_has_role(g.oid, r, 'usage')))`;
}

const CONDITION = 'pg_get_expr(p.polqual, p.polrelid)';

const APPLIES = `(c.relrowsecurity and (g.rolsuper or g.rolbypassrls
  or pg_has_role(g.oid, c.relowner, 'usage') and not c.relforcerowsecurity) is not true)`;

/** A restrictive policy applies, which no other policy can override. */
export function isRestricted(command: Command = 'r'): string {
  return hasPolicy(command, `not p.polpermissive and ${CONDITION} <> 'true'`);
}

/** Row-level security can keep rows from the command. */
export function hidesRows(command: Command = 'r'): string {
  const allowsAll = hasPolicy(command, `p.polpermissive and ${CONDITION} = 'true'`);
  return `(${APPLIES} and (${isRestricted(command)} or not ${allowsAll}))`;
}

/**
 * Makes the session's queries of these tables fail, instead of silently omitting rows that a policy hides.
 * `row_security = off` does that, but it also rejects a policy that allows every row, so it stays on for such a policy.
 *
 * @param scope `transaction` must be inside one
 */
export async function refuseHiddenRows(
  sql: pg.Client,
  tables: readonly { readonly oid: number; readonly sqlName: string }[],
  scope: 'session' | 'transaction',
): Promise<void> {
  const { rows } = await sql.query<{ setting: string }>(
    `select set_config('row_security', (count(*) > 0 and not bool_or(${hidesRows()}))::text, true) as setting
     from pg_class c, pg_roles g where c.oid = any ($1::oid[]) and g.rolname = current_user and ${APPLIES}`,
    [tables.map(({ oid }) => oid)],
  );
  const isOn = rows[0]?.setting === 'on';
  if (scope === 'session') return setForSession(sql, { row_security: String(isOn) });
  if (!isOn) return;
  // That query saw the catalog as of the transaction's snapshot. The planner sees a later change of policy too, as a filter.
  for (const { sqlName } of tables) {
    const plan = await sql.query<{ 'QUERY PLAN': string }>(`explain (costs off) select from ${sqlName}`);
    if (plan.rows.some((row) => /(Filter|Cond): /.test(row['QUERY PLAN'])))
      await sql.query('set local row_security = off');
  }
}

/** Throws `PG_PRIVILEGE` if the policy that `refuseHiddenRows` accepted has changed. Call it after each query of the table. */
export async function checkRowsVisible(
  sql: pg.Client,
  { oid, name }: { readonly oid: number; readonly name: string },
): Promise<void> {
  const text = `select coalesce(bool_or(${hidesRows()}), false) as hides
    from pg_class c, pg_roles g where c.oid = $1::oid and g.rolname = current_user`;
  if (!(await selectRow<{ hides: boolean }>(sql, text, [oid])).hides) return;
  throw new PostgresSourceError(
    'PG_PRIVILEGE',
    `Row-level security has begun to hide rows of ${name} from this role.`,
    advise`Run ${strandline('doctor')}, and then the statement that it prints.`,
  );
}

/** Whether a DELETE by the session's role would silently skip rows. */
export async function skipsDeletes(sql: pg.Client, oid: number): Promise<boolean> {
  const text = `select coalesce(bool_or(${hidesRows()} or ${hidesRows('d')}), false) as skips
    from pg_class c, pg_roles g where c.oid = $1::oid and g.rolname = current_user`;
  return (await selectRow<{ skips: boolean }>(sql, text, [oid])).skips;
}

/** Lets one role read every row of one table. */
export function readPolicyStatement(table: QualifiedTable, role: string): string {
  return `create policy ${quoteName(`${role.slice(0, 53)}_reads_all`)} on ${quoteTable(table)} for select to ${quoteName(role)} using (true);`;
}

/** Lets one role, which can read every row of a table, delete them too. */
export function deletePolicyStatement(table: QualifiedTable, role: string): string {
  return `create policy ${quoteName(`${role.slice(0, 53)}_prunes`)} on ${quoteTable(table)} for delete to ${quoteName(role)} using (true);`;
}

export function bypassStatement(role: string): string {
  return `alter role ${quoteName(role)} bypassrls;`;
}

/** How to show a role the rows that are hidden from it, with one statement for each line. */
export function rowSecurityRemedy(
  tables: readonly (QualifiedTable & { readonly owner: Owner; readonly isRestricted: boolean })[],
  role: string,
): string {
  if (tables.some((table) => table.isRestricted))
    return `${bypassStatement(role)} -- as a superuser, or from Postgres 16 as an administrator with bypassrls`;
  return tables
    .map((table) => `${asOwner(readPolicyStatement(table, role), table.owner)}, or give the role bypassrls`)
    .join('\n');
}
