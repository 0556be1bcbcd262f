import { StrandlineError, withoutCredentials } from '@strandline/core';
import { CliError } from '../../errors.js';
import { withoutCode } from './code-options.js';
import type { FieldPath } from './references.js';

const YAML_REMEDY = 'Correct the file. Its fields are described in docs/reference/yaml.md.';

/** A short value or a plain word, such as `postgres`, is hidden only where it is quoted: messages have such words too. */
const ORDINARY = /^(.{0,7}|[a-z]{0,15})$/is;

/** `pipelines[0].source.postgres` */
export function fieldName(path: FieldPath): string {
  return path
    .map((field) => (typeof field === 'number' ? `[${String(field)}]` : `.${field}`))
    .join('')
    .replace(/^\./, '');
}

export function invalidYaml(file: string, problem: string, remedy: string = YAML_REMEDY): CliError {
  return new CliError('CLI_CONFIG_INVALID', `${file}: ${problem}`, remedy);
}

/** Rewrites the errors of option schemas so that they name the file's fields and lines, and show none of its secrets. */
export class FieldErrors {
  readonly #file: string;
  readonly #secrets: ReadonlyMap<string, string>;
  readonly #lineOf: (path: FieldPath) => number;

  /** @param secrets each secret, and what to show in its place */
  constructor(file: string, secrets: ReadonlyMap<string, string>, lineOf: (path: FieldPath) => number) {
    this.#file = file;
    this.#secrets = secrets;
    this.#lineOf = lineOf;
  }

  /** The error for a field that breaks a rule of the file's own structure. */
  invalid(path: FieldPath, rule: string, remedy?: string): CliError {
    const field = path.length === 0 ? 'the document' : fieldName(path);
    return invalidYaml(this.#file, `${this.#line(path)}${field} ${rule}`, remedy);
  }

  /**
   * Calls `build`, and keeps the code of an error that it throws. The cause is dropped, because `--verbose` would print it.
   *
   * @param subject the name that `build` gives its options in messages, such as `redisOffsets`
   */
  at<T>(path: FieldPath, subject: string, build: () => T): T {
    try {
      return build();
    } catch (error) {
      if (!(error instanceof StrandlineError)) throw error;
      const { code, message, remedy } = error as StrandlineError;
      const problem = withoutCode(this.redact(message.slice(0, -remedy.length).trimEnd()));
      throw new StrandlineError(
        code,
        this.#relocate(problem, subject, path),
        remedy.includes('({ ') ? YAML_REMEDY : this.redact(remedy),
      );
    }
  }

  redact(text: string): string {
    // Messages quote a value as JSON, and cut a long one short.
    let redacted = text.replaceAll(/"(?:[^"\\…]|\\[^…])*(?:"|\\?…)/g, (quoted) => {
      const start = quoted.replace(/…$/, '');
      return [...this.#secrets].find(([secret]) => JSON.stringify(secret).startsWith(start))?.[1] ?? quoted;
    });
    for (const [secret, shown] of [...this.#secrets].toSorted(([a], [b]) => b.length - a.length))
      if (!ORDINARY.test(secret)) redacted = redacted.split(secret).join(shown);
    return withoutCredentials(redacted);
  }

  /** Rewrites each sentence that begins with `subject` or one of its options. */
  #relocate(problem: string, subject: string, path: FieldPath): string {
    const sentenceStart = new RegExp(`(?<=^|[.?] )${subject}((?:\\.[^\\s.]+)*)(?= )`, 'g');
    if (!sentenceStart.test(problem))
      return path.length === 0 ? problem : `${this.#line(path)}${fieldName(path)}: ${problem}`;
    return problem.replaceAll(sentenceStart, (_, options: string) => {
      const inner = options.split('.').slice(1);
      const full = [...path, ...inner.map((name) => (/^\d+$/.test(name) ? Number(name) : name))];
      return `${this.#line(full)}${full.length === 0 ? subject : fieldName(full)}`;
    });
  }

  #line(path: FieldPath): string {
    const line = this.#lineOf(path);
    return line === 0 ? '' : `line ${String(line)}: `;
  }
}
