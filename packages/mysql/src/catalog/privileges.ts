import { backquoteName, errnoOf, mysqlErrorKind, type MysqlClient } from '@strandline/sql';
import { queryRows } from '../connection/connection.js';
import { likePattern } from './replication-filters.js';
import type { ServerVersion } from './server.js';
import { SqlTokens, type QualifiedName } from './sql-tokens.js';
import { readVariables } from './variables.js';

/** The object of a grant. `*` as the name stands for the whole database. */
export type Scope = QualifiedName | 'global';

interface Grant {
  /** In upper case. Column privileges are left out. */
  readonly privileges: readonly string[];
  /** For a whole database, the schema is a LIKE pattern unless the server has partial_revokes. */
  readonly scope: Scope;
  readonly hasGrantOption: boolean;
}

/** The names under which MariaDB's SHOW GRANTS lists these privileges. Its GRANT accepts both spellings. */
const LISTED_AS: Readonly<Record<string, string>> = {
  'REPLICATION CLIENT': 'BINLOG MONITOR',
  'REPLICA MONITOR': 'SLAVE MONITOR',
};

/** Characters of a database's name in a grant. The server counts the backslashes of escapes too. */
const PATTERN_LIMIT = 64;

type Patterns = 'like' | 'literal';

/** The privileges of an account, parsed from the lines of SHOW GRANTS. */
export class Grants {
  /** The account has roles. SHOW GRANTS does not list the privileges of inactive ones. */
  readonly hasRoles: boolean;
  /** The server has partial_revokes. In the name of a database, `_`, `%` and a backslash are then ordinary characters. */
  readonly hasLiteralNames: boolean;
  readonly #grants: readonly Grant[];
  /** Partial revokes, which exclude a database from a global grant. */
  readonly #revokes: readonly Grant[];

  constructor(lines: readonly string[], hasLiteralNames = false) {
    const parsed = (verb: string): Grant[] =>
      lines.filter((line) => line.toUpperCase().startsWith(verb)).flatMap((line) => parseGrant(line) ?? []);
    this.#grants = parsed('GRANT');
    this.#revokes = parsed('REVOKE');
    this.hasRoles = lines.some((line) => /^GRANT [`"'][^ ]* TO /i.test(line));
    this.hasLiteralNames = hasLiteralNames;
  }

  /** The databases that a partial revoke excludes from a global grant. */
  get revokedDatabases(): readonly string[] {
    return this.#revokes.flatMap(({ scope }) => (scope === 'global' ? [] : [scope.schema]));
  }

  /**
   * The upper-case name under which the account holds a privilege; null if it lacks it.
   *
   * @param patterns `literal` counts a database grant only if it names this very database or pattern. A plan needs that:
   * the server applies only the most specific database grant, so a new one hides those that match by wildcard.
   */
  find(privilege: string, scope: Scope = 'global', patterns: Patterns = 'like'): string | null {
    const [grant] = this.#giving(privilege, scope, patterns);
    return grant === undefined ? null : listedName(grant, privilege);
  }

  has(privilege: string, scope?: Scope, patterns?: Patterns): boolean {
    return this.find(privilege, scope, patterns) !== null;
  }

  /** The grant option applies to a whole level, except that each global dynamic privilege has its own. */
  mayGrant(privilege: string, scope: Scope = 'global'): boolean {
    const giving = this.#giving(privilege, scope, 'like');
    const options =
      scope === 'global' ? giving : this.#grants.filter((grant) => this.#covers(grant, scope, 'like'));
    return giving.length > 0 && options.some(({ hasGrantOption }) => hasGrantOption);
  }

  /** One whole database, as a GRANT statement writes it on this server. Unless `isExact`, it matches similar names too. */
  databaseTarget(schema: string): string {
    return `${backquoteName(this.hasLiteralNames ? schema : fitted(withEscapes(schema)))}.*`;
  }

  /** Whether a grant can name this database and no other. */
  isExact(schema: string): boolean {
    return this.hasLiteralNames || withEscapes(schema).length <= PATTERN_LIMIT;
  }

  #giving(privilege: string, scope: Scope, patterns: Patterns): Grant[] {
    const applies = (grant: Grant): boolean =>
      listedName(grant, privilege) !== null && this.#covers(grant, scope, patterns);
    const isRevoked = this.#revokes.some(applies);
    return this.#grants.filter((grant) => applies(grant) && !(isRevoked && grant.scope === 'global'));
  }

  #covers({ scope: granted }: Grant, wanted: Scope, patterns: Patterns): boolean {
    if (granted === 'global' || wanted === 'global') return granted === 'global';
    if (granted.name !== '*') return granted.schema === wanted.schema && granted.name === wanted.name;
    if (this.hasLiteralNames) return granted.schema === wanted.schema;
    return patterns === 'like'
      ? likePattern(granted.schema.toLowerCase()).test(wanted.schema.toLowerCase())
      : withoutEscapes(granted.schema) === wanted.schema ||
          granted.schema === fitted(withEscapes(wanted.schema));
  }
}

function listedName({ privileges }: Grant, privilege: string): string | null {
  const name = privilege.toUpperCase();
  if (privileges.includes('ALL PRIVILEGES') || privileges.includes(name)) return name;
  return privileges.find((other) => other === LISTED_AS[name]) ?? null;
}

/** Null for a line that grants a role, or a privilege on a routine or proxy. The quotes depend on sql_mode. */
function parseGrant(line: string): Grant | null {
  const [, list, rest] = /^(?:GRANT|REVOKE) (.+?) ON (?:TABLE )?(.+)$/i.exec(line) ?? [];
  if (list === undefined || rest === undefined) return null;
  const tokens = new SqlTokens(rest, '');
  const isGlobal = tokens.keyword === '*';
  const object = tokens.name();
  if (!tokens.accept('TO') && !tokens.accept('FROM')) return null;
  return {
    privileges: list
      .split(/,\s*(?![^(]*\))/)
      .filter((privilege) => !privilege.includes('('))
      .map((privilege) => privilege.trim().toUpperCase()),
    scope: isGlobal ? 'global' : object,
    hasGrantOption: / WITH .*GRANT OPTION/i.test(rest),
  };
}

export function withoutEscapes(pattern: string): string {
  return pattern.replaceAll(/\\([_%\\])/g, '$1');
}

function withEscapes(name: string): string {
  return name.replaceAll(/[_%\\]/g, '\\$&');
}

/** The narrowest pattern within the limit: each escaped character that does not fit becomes the wildcard for one character. */
function fitted(pattern: string): string {
  let excess = pattern.length - PATTERN_LIMIT;
  return pattern.replaceAll(/\\./g, (escaped) => ((excess -= 1) >= 0 ? '_' : escaped));
}

/** The session's own privileges, including those of its active roles, which MySQL lists only on request. */
export async function readOwnGrants(sql: MysqlClient, { flavour }: ServerVersion): Promise<Grants> {
  const [row] = flavour === 'mariadb' ? [] : await queryRows(sql, 'select current_role() as roles');
  const roles = row?.['roles'] ?? 'NONE';
  return showGrants(sql, roles === 'NONE' ? '' : `for current_user() using ${roles}`);
}

/** Null if the account does not exist, or this user may not see it. */
export function readAccountGrants(sql: MysqlClient, account: string): Promise<Grants | null> {
  return showGrants(sql, `for ${account}`).catch(nullIfHidden);
}

async function showGrants(sql: MysqlClient, clause: string): Promise<Grants> {
  const rows = await queryRows(sql, `show grants ${clause}`);
  const variables = await readVariables(sql, ['partial_revokes']);
  return new Grants(
    rows.map((row) => Object.values(row)[0] ?? ''),
    variables.get('partial_revokes') === 'ON',
  );
}

/** The hosts of the accounts with this user name; null if this user may not list accounts. */
export function readAccountHosts(sql: MysqlClient, user: string): Promise<readonly string[] | null> {
  return queryRows(sql, 'select host as host from mysql.user where user = ?', [user]).then(
    (rows) => rows.map((row) => row['host'] ?? ''),
    nullIfHidden,
  );
}

const ER_NONEXISTING_GRANT = 1141;

function nullIfHidden(error: unknown): null {
  if (mysqlErrorKind(error) === 'privilege' || errnoOf(error) === ER_NONEXISTING_GRANT) return null;
  throw error;
}

/**
 * Whether information_schema shows this user every trigger, view and routine with its definition. Privileges that come
 * from a role are not counted, so the result may be a false negative.
 */
export async function seesAllPrograms(sql: MysqlClient): Promise<boolean> {
  const rows = await queryRows(
    sql,
    `select upper(privilege_type) as privilege from information_schema.user_privileges
     where grantee = concat('''', replace(current_user(), '@', '''@'''), '''')`,
  );
  const held = new Set(rows.map((row) => row['privilege']));
  return ['TRIGGER', 'SELECT', 'SHOW VIEW', 'EXECUTE'].every((privilege) => held.has(privilege));
}
