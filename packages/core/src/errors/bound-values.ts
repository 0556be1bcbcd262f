/*
 * Databases and ORMs quote a statement's values in their messages. Those come from the payload, and `erase` cannot reach a log, a
 * status report or a trace. The rules go by the text, because an application may copy a message into an error of its own, and an
 * error from a thread has lost its class. No value is escaped reliably, so each rule cuts up to the last possible end.
 */

const LEFT_OUT = '…';

/** What precedes a value, and what follows it. Without the second, the rest of the message goes. */
type Quotation = readonly [before: RegExp, after?: string];

const QUOTATIONS: readonly Quotation[] = [
  // Drizzle
  [/\nparams: /],
  // MikroORM, TypeORM, Sequelize, the MariaDB driver and Prisma's engine
  [/(?=\n - detail: )|, detail: Some\(/],
  [/ found(?=\nentity: )| not found \((?=\{ )/],
  [/Trying to set \S+ of type '\w+' to /, ' of type '],
  [/Could not find any entity of type "[^"]*" matching: /],
  [/\nsql: /],
  [/Unable to fit (?:integer )?value /, ' into '],
  [/Could not convert argument value /],
  // Postgres
  [/\bKey \(.{1,500}?\)=\(|Failing row contains \(/],
  [
    /(?:invalid input (?:syntax|value) for|malformed \w+ literal|(?<!is )out of range|error in tsquery)[^:\n]{0,200}: (?=\\?")/,
  ],
  [/\bvalue (?=\\?"[-+\d\s.e]+\\?" is out of range)/, ' is out of range for '],
  [/\b(?:time zone|invalid value|at or near) (?=\\?")/],
  // MySQL and MariaDB
  [/Duplicate entry (?=')/, ' for key '],
  [/\b[Ii]ncorrect [\w ]{1,30}: (?=')/, ' for column '],
  [/syntax to use near (?=')/, ' at line '],
  [
    /(?:character string:|Cannot convert string|is out of range in|to the value of|', record) (?=')|no partition for value /,
  ],
];

/** Texts of MikroORM and Sequelize that are too ordinary to be recognized without the error's name. */
const BY_NAME = new Map<unknown, Quotation>([
  ['NotFoundError', [/^\w+ not found \(/]],
  ['SequelizeValidationError', [/^(?=[^]* is not a valid )/, ' is not a valid ']],
]);

/** Postgres quotes the value in an error of class 22, in whatever language it speaks. */
const DATA_EXCEPTION: Quotation = [/(?=["«»])/];

/** Knex and MikroORM put the statement, with its values, and ` - ` in front of the server's message. */
const STATEMENT =
  /\b(?:(?:insert|replace|merge) (?:ignore )?into |delete from |update \S+ set |select (?:distinct )?[*`"])/i;
/** A server's own message begins with none of these, or has no ` - `. */
const ANY_STATEMENT = /^\s*(?:\W|(?:insert|replace|merge|update|delete|select|with|call|set|do)\b)/i;
const SEPARATOR = ' - ';
const FIRST_VALUE = /['(=<>]|\s[-\d]/;

/** Prisma's heading, and the lines of source code and arguments between that and its reason. */
const PRISMA_CALL = /\n?(Invalid `[^`\n]+` invocation)(?: in\n.*|:)(?:\n(?![A-Za-z]).*)*\n/;
/** Prisma's format `pretty` has colors. */
const COLOR = /\u001b\[\d+m/g;

/** The fields of an error that tell more than its text. */
export interface ErrorFacts {
  readonly name?: unknown;
  readonly code?: unknown;
  /** Postgres has it on each of its errors. */
  readonly severity?: unknown;
  /** MySQL's own message. */
  readonly sqlMessage?: unknown;
}

/** A message without the values that a database or an ORM has quoted in it. Any other message stays as it is. */
export function withoutBoundValues(message: string, facts: ErrorFacts = {}): string {
  const { name, code, severity, sqlMessage } = facts;
  if (typeof sqlMessage === 'string' && message.endsWith(SEPARATOR + sqlMessage))
    return openingOf(message) + withoutBoundValues(sqlMessage);
  const plain = message.includes(' invocation') ? message.replaceAll(COLOR, '') : message;
  const text = QUOTATIONS.reduce(withoutQuotation, plain.replace(PRISMA_CALL, '$1: '));
  const start = severity !== undefined && ANY_STATEMENT.test(text) ? 0 : text.search(STATEMENT);
  const end = text.lastIndexOf(SEPARATOR);
  // Drizzle's statement has placeholders, and no message behind it.
  const hasStatement = start >= 0 && plain.includes(SEPARATOR, start) && !text.includes('Failed query: ');
  // A value in the statement has been taken for the beginning of a quotation, which has cut off the server's message.
  if (hasStatement && end < start) return text.slice(0, start) + openingOf(text.slice(start)) + LEFT_OUT;
  const opening = hasStatement ? text.slice(0, start) + openingOf(text.slice(start)) : '';
  const reason = hasStatement ? text.slice(end + SEPARATOR.length) : text;
  const own = severity !== undefined && /^22...$/.test(String(code)) ? DATA_EXCEPTION : BY_NAME.get(name);
  return opening + (own === undefined ? reason : withoutQuotation(reason, own));
}

function withoutQuotation(text: string, [before, after]: Quotation): string {
  const found = before.exec(text);
  if (found === null) return text;
  const start = found.index + found[0].length;
  const end = after === undefined ? -1 : text.lastIndexOf(after);
  return text.slice(0, start) + LEFT_OUT + (end < start ? '' : text.slice(end));
}

/** A statement up to its first value, and the separator. */
function openingOf(statement: string): string {
  return `${statement.slice(0, statement.search(FIRST_VALUE)).trimEnd()} ${LEFT_OUT}${SEPARATOR}`;
}
