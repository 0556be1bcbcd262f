import { formatTableName, splitTableName, type NamePart, type QualifiedTable } from './table-name.js';

/** A table name in which an unquoted `*` matches any characters. */
export class TablePattern {
  /** Qualified, so that it matches the same tables on any connection. */
  readonly text: string;
  /** The one table that it names; null if it has a wildcard. */
  readonly table: QualifiedTable | null;
  /** Null if it has a wildcard, as for the schemas of tenants. */
  readonly schema: string | null;
  /** The pattern for SQL's LIKE, with `!` as the escape character. */
  readonly like: QualifiedTable;
  readonly #schema: RegExp;
  readonly #name: RegExp;
  readonly #nameText: string;

  constructor(text: string, defaultSchema: string, ignoresCase = false) {
    const parts = splitTableName(text);
    const schema = parts?.schema ?? { text: defaultSchema, isQuoted: true };
    const name = parts?.name ?? { text, isQuoted: true };
    this.#nameText = format(name);
    this.text = `${format(schema)}.${this.#nameText}`;
    this.table = hasWildcard(schema) || hasWildcard(name) ? null : { schema: schema.text, name: name.text };
    this.schema = hasWildcard(schema) ? null : schema.text;
    this.like = { schema: likeOf(schema), name: likeOf(name) };
    this.#schema = expressionOf(schema, ignoresCase);
    this.#name = expressionOf(name, ignoresCase);
  }

  matches({ schema, name }: QualifiedTable): boolean {
    return this.#name.test(name) && this.#schema.test(schema);
  }

  /** The same table names in another schema. */
  inSchema(schema: string): TablePattern {
    return new TablePattern(this.#nameText, schema, this.#name.ignoreCase);
  }

  matchesSchema(schema: string): boolean {
    return this.#schema.test(schema);
  }

  /** For `schema.table` without quotes, in which any dot may be the separator. */
  matchesLabel(label: string): boolean {
    return [...label.matchAll(/\./g)].some(({ index }) =>
      this.matches({ schema: label.slice(0, index), name: label.slice(index + 1) }),
    );
  }
}

function hasWildcard({ text, isQuoted }: NamePart): boolean {
  return !isQuoted && text.includes('*');
}

function literalsOf(part: NamePart): string[] {
  return hasWildcard(part) ? part.text.split('*') : [part.text];
}

function format(part: NamePart): string {
  return hasWildcard(part) ? part.text : formatTableName({ schema: null, name: part.text });
}

function likeOf(part: NamePart): string {
  return literalsOf(part)
    .map((literal) => literal.replaceAll(/[!%_]/g, '!$&'))
    .join('%');
}

function expressionOf(part: NamePart, ignoresCase: boolean): RegExp {
  const literals = literalsOf(part).map((literal) => literal.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&'));
  return new RegExp(`^${literals.join('.*')}$`, ignoresCase ? 'is' : 's');
}
