// The entry `@strandline/outbox/internal/postgres-sql`, for Strandline's other packages. It is here because this package depends on none of them.

/**
 * The roles with which a host's HTTP API runs the requests of browsers: `anon` and `authenticated` on Supabase, and `anonymous` and
 * `authenticated` on Neon. Default privileges can give them every new table.
 */
export const PUBLIC_ROLES = ['anon', 'anonymous', 'authenticated'] as const;

/** A string literal, valid with either setting of standard_conforming_strings. */
export function postgresLiteral(text: string): string {
  const literal = `'${text.replaceAll("'", "''")}'`;
  return text.includes('\\') ? ` E${literal.replaceAll('\\', '\\\\')}` : literal;
}

/** A DO statement. A name may contain `$$`, so its quotes get a tag that the code does not have. */
export function doBlock(code: string): string {
  let quote = '$$';
  while (code.includes(quote)) quote = `$_${quote.slice(1)}`;
  return `do ${quote} ${code} ${quote}`;
}

/**
 * A statement that takes the privileges on a table and its sequences from PUBLIC, and from the public roles that exist. It is for migrations, and so
 * has its semicolons as escapes: some tools split a script at each one, as Prisma does with a driver adapter.
 *
 * @param table quoted
 */
export function revokePublic(table: string): string {
  const name = postgresLiteral(table);
  const sequences = `(select string_agg(pg_get_serial_sequence(${name}, attname), ', ') from pg_attribute where attrelid = to_regclass(${name}) and not attisdropped)`;
  const code = `begin ${revoking(`concat_ws(', ', ${name}, ${sequences})`)} end`;
  return `do E'${code.replaceAll(/['\\]/g, '$&$&').replaceAll(';', '\\x3b')}'`;
}

/**
 * Makes `create table if not exists` also revoke what the new table inherits for the public roles. The result is one statement, so
 * even a client without a transaction never leaves the table open. A table that exists keeps its privileges.
 *
 * @param table quoted
 * @param identity the table's identity column, whose sequence has privileges of its own
 */
export function privateTable(create: string, table: string, identity?: string): string {
  const name = postgresLiteral(table);
  const sequences =
    identity === undefined ? [] : [`pg_get_serial_sequence(${name}, ${postgresLiteral(identity)})`];
  const revokes = [name, ...sequences].map(revoking).join(' ');
  return doBlock(
    `declare former regclass = to_regclass(${name}); begin ${create}; if former is distinct from to_regclass(${name}) then ${revokes} end if; end`,
  );
}

/** `to_regrole` is null for a role that does not exist, and `concat_ws` skips nulls. */
function revoking(nameExpression: string): string {
  const roles = PUBLIC_ROLES.map((role) => `to_regrole('${role}')`).join(', ');
  return `execute concat_ws(', ', 'revoke all on ' || ${nameExpression} || ' from public', ${roles});`;
}
