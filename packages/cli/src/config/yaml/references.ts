import { CliError } from '../../errors.js';

const REFERENCE = /\$?\$\{[^}\n]*\}/g;
const VARIABLE = /^\$\{([A-Za-z_]\w*)(?::-(.*))?\}$/;
/** Private-use characters, which YAML treats as letters. */
const MARK = /\uE000(\d+)\uE001/g;
const ADDRESS_FIELDS: readonly unknown[] = ['subject', 'routingKey'];

/** Returns the value of a variable, as `env` does. */
export type VariableReader = (name: string, fallback?: string) => string;

export type FieldPath = readonly (string | number)[];

/**
 * The `${NAME}` and `${NAME:-default}` references of one file. They are replaced by marks before the YAML is parsed, so that
 * their braces are valid inside `{ … }`. Values are put in afterwards, so that no value can change the document's structure.
 */
export class References {
  /** The file's text with a mark in place of each reference. */
  readonly markedText: string;
  /** Each string that holds a variable's value, and the text that stands for it in the file. */
  readonly expansions = new Map<string, string>();
  readonly #found: readonly string[];
  readonly #variable: VariableReader;

  constructor(text: string, variable: VariableReader) {
    let index = 0;
    this.#variable = variable;
    this.#found = text.match(REFERENCE) ?? [];
    this.markedText = text.replaceAll(REFERENCE, () => `\uE000${String(index++)}\uE001`);
  }

  /** Restores the references in a text, as the file has them. */
  unmarked(text: string): string {
    return text.replaceAll(MARK, (mark, index: string) => this.#found[Number(index)] ?? mark);
  }

  /** Replaces the marks in one string. Throws `PIPELINE_CONFIG` for a variable that is not set. */
  resolve(text: string, path: FieldPath): string {
    const resolved = text.replaceAll(MARK, (mark, index: string) => {
      const reference = this.#found[Number(index)] ?? mark;
      if (reference.startsWith('$$')) return reference.slice(1);
      const [, name, fallback] = VARIABLE.exec(reference) ?? [];
      if (name === undefined)
        throw new CliError(
          'CLI_CONFIG_INVALID',
          'An environment reference is malformed.',
          'Write ${NAME} or ${NAME:-default}, or $${…} for that literal text.',
        );
      // The relays have their own placeholders.
      if (ADDRESS_FIELDS.includes(path.at(-1)) && ['type', 'key', 'partition'].includes(name))
        return reference;
      if (path.includes('topic') && (name === 'type' || name === 'aggregate')) return reference;
      const value = this.#variable(name, fallback);
      this.expansions.set(value, reference);
      return value;
    });
    const written = this.unmarked(text);
    if (resolved !== written) this.expansions.set(resolved, written);
    return resolved;
  }
}
