import { shellWord } from '@strandline/core/remedy';
import { parse } from 'dotenv';
import { valueOf } from '../config/contradiction.js';

export interface Variable {
  readonly name: string;
  readonly value: string;
}

/** The value of a variable in the text of an env file, or in the file that its `_FILE` form names. Null if it is unset or empty. */
export function valueIn(text: string, name: string): string | null {
  return valueOf(parse(text), name) || null;
}

/** An assignment, whose quoted value may span lines. */
const ASSIGNMENT =
  /^[^\S\n]*(?:export[^\S\n]+)?([\w.-]+)[^\S\n]*[=:][^\S\n]*(?:"[^"]*"|'[^']*'|`[^`]*`)?.*/gm;

/** Turns the assignments of these variables into comments. */
export function commentOut(text: string, names: readonly string[]): string {
  return text.replaceAll(ASSIGNMENT, (entry, name: string) =>
    names.includes(name.replace(/_FILE$/, '')) ? entry.replaceAll(/^(?=.)/gm, '# ') : entry,
  );
}

/** Whether the text gives the variable a different value. */
export function contradicts(text: string, { name, value }: Variable): boolean {
  return ![null, value, envText(value)].includes(valueIn(text, name));
}

/** Appends the variables that the text does not set yet. Existing values are kept. */
export function withVariables(text: string, variables: readonly Variable[]): string {
  const missing = variables.filter(({ name }) => valueIn(text, name) === null);
  if (missing.length === 0) return text;
  const before = text === '' || text.endsWith('\n') ? text : `${text}\n`;
  return before + missing.map(({ name, value }) => assignment(name, envText(value))).join('');
}

function assignment(name: string, text: string): string {
  // A shell needs quotes around the "&" between parameters, and docker would keep them.
  const note = text.includes('&')
    ? `# A shell cannot source ${name}, which contains "&". Use --dotenv or --env-file.\n`
    : '';
  return `${note}${name}=${text}\n`;
}

/** The characters that Compose, Node or a shell interprets in an unquoted value. A shell expands "~" after a colon. */
const INTERPRETED = /[\s"'`\\$#;|<>()]|(?<=:)~/g;

/**
 * Writes a URL or a base64 secret without quotes, because `docker --env-file` keeps them. Special characters are
 * percent-encoded instead. A URL's fragment is dropped: no client uses it, and encoded it would join the path or query.
 */
function envText(value: string): string {
  return value
    .trim()
    .replace(/#[^@]*$/, '')
    .replace(/^[^?]*/, (beforeQuery) => beforeQuery.replaceAll('&', '%26'))
    .replaceAll(INTERPRETED, (character) =>
      Buffer.from(character).toString('hex').toUpperCase().replaceAll(/../g, '%$&'),
    );
}

const PLAIN = /^[\w%+,./:=@^~-]*$/;

/** Quotes a word for a POSIX shell, if necessary. */
export function shellText(value: string): string {
  return PLAIN.test(value) ? value : shellWord(value);
}

/** Adds a file, or a `/directory/`, to the text of a .gitignore. Null if it is already ignored; git applies the last matching line. */
export function withIgnored(text: string, file: string): string | null {
  const lines = text.split(/\r?\n/).map((line) => line.trim());
  const name = file.replaceAll(/^\/|\/$/g, '');
  const names = [
    name,
    ...(file.endsWith('/') ? [`${name}/`] : []),
    ...(file.startsWith('.env') ? ['.env*'] : []),
  ];
  const ignoring = lines.findLastIndex((line) => names.includes(line.replace(/^\//, '')));
  // Assume that any negated pattern matches. A redundant line is harmless.
  const including = lines.findLastIndex(
    (line) => line.startsWith('!') && (line.includes(name) || /[*?[]/.test(line)),
  );
  if (ignoring > including) return null;
  return `${text === '' || text.endsWith('\n') ? text : `${text}\n`}${file}\n`;
}
