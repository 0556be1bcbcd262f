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

function enclose(mark: string, text: string): string {
  return mark + text.replaceAll(mark, mark + mark) + mark;
}
