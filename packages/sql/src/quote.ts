// The drivers have equivalents, but importing Strandline must not load a driver before it is used.

/** A table name. Without a schema, the session's search path or current database applies. */
export interface QualifiedName {
  readonly schema: string | null;
  readonly name: string;
}

/** An identifier for Postgres, or for a MySQL session with ANSI_QUOTES. */
export function quoteName(name: string): string {
  return enclose('"', name);
}

/** An identifier for MySQL in any SQL mode. Use it in statements that users copy into their own sessions. */
export function backquoteName(name: string): string {
  return enclose('`', name);
}

/** A table for Postgres, or for a MySQL session with ANSI_QUOTES. */
export function quoteTable({ schema, name }: QualifiedName): string {
  return schema === null ? quoteName(name) : `${quoteName(schema)}.${quoteName(name)}`;
}

/** A table for MySQL in any SQL mode. */
export function backquoteTable({ schema, name }: QualifiedName): string {
  return schema === null ? backquoteName(name) : `${backquoteName(schema)}.${backquoteName(name)}`;
}

/** A MySQL string literal. It is safe only in a session with NO_BACKSLASH_ESCAPES. */
export function mysqlLiteral(text: string): string {
  return enclose("'", text);
}

/** A MySQL string value that means the same in every SQL mode, and that no library takes for a placeholder. */
export function mysqlValue(text: string): string {
  return /^[\w .:-]*$/.test(text) ? `'${text}'` : `_utf8mb4 x'${Buffer.from(text).toString('hex')}'`;
}

/**
 * An account for MySQL in any SQL mode, such as `'shop'@'%'`. Whether a backslash escapes a quote depends on the mode, but it never
 * escapes a backquote.
 *
 * @param login `user@host`, as `current_user()` returns it
 */
export function mysqlAccount(login: string): string {
  return login
    .split(/@(?=[^@]*$)/)
    .map((part) => enclose(part.includes('\\') ? '`' : "'", part))
    .join('@');
}

/** Whether `table` or `schema.table` can stand in a statement without quotes. */
export function isPlainName(text: string): boolean {
  return /^[a-z_][a-z\d_]*(?:\.[a-z_][a-z\d_]*)?$/.test(text);
}

/** A table for a statement in a message. It has quotes only if it needs them. */
export function readableTable(table: QualifiedName, quote: (table: QualifiedName) => string): string {
  const parts = table.schema === null ? [table.name] : [table.schema, table.name];
  return parts.every((part) => isPlainName(part) && !part.includes('.')) ? parts.join('.') : quote(table);
}

/** Characters that end a comment, or that are escaped on their way to a terminal. */
const UNPRINTABLE = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

/**
 * Rewrites the names and literals of a Postgres statement that have such characters, so that it can be printed, indented or put in a
 * comment: `"a⏎b"` becomes `U&"a\000ab"`. `quoteName` cannot do this, because `to_regclass` does not accept that form.
 */
export function printableSql(sql: string): string {
  return sql.replaceAll(/(?:"[^"]*")+|E?(?:'[^']*')+/g, (token) => {
    if (token.search(UNPRINTABLE) < 0) return token;
    const [start, escape] = token.startsWith('"')
      ? [`U&${token.replaceAll('\\', '\\\\')}`, '\\']
      : [token.replace(/^E?/, 'E'), '\\u'];
    return start.replaceAll(UNPRINTABLE, (char) => escape + char.charCodeAt(0).toString(16).padStart(4, '0'));
  });
}

/** Replaces each `?` of a statement that is not part of a quoted name or a literal. It passes their number, from 0. */
export function fillMarks(sql: string, valueOf: (index: number) => string): string {
  let index = -1;
  return sql.replaceAll(/\?|"[^"]*"|`[^`]*`|'[^']*'/g, (token) =>
    token === '?' ? valueOf((index += 1)) : token,
  );
}

function enclose(mark: string, text: string): string {
  return mark + text.replaceAll(mark, mark + mark) + mark;
}
