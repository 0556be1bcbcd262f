import { bytesText, withoutCredentials } from '@strandline/core';
import { SetupError } from './errors.js';
import type { TableFacts } from './facts.js';

/** The placeholder for the new role's password in a statement, so that printed text never contains the password. */
export const PASSWORD = '<password>';
const PASSWORD_ENDING = `'${PASSWORD}';`;

/** A change that the server needs before the pipeline can run. */
export interface Step {
  /** SQL that is ready to copy except for the `PASSWORD` placeholder. A change outside SQL is written as a comment. */
  readonly text: string;
  readonly why: string;
  /** Null if the connected user may run the statement. Otherwise the role or the action that the step requires. */
  readonly by: string | null;
  /** The name of a role that can run a manual statement. Null if none is known, and for other steps. */
  readonly as: string | null;
  /** The pipeline can run without it. */
  readonly optional?: true;
}

export function statement(
  text: string,
  why: string,
  by: string | null = null,
  as: string | null = null,
): Step {
  return { text, why, by, as };
}

/** A manual step outside SQL. As a comment, it does no harm if all steps are pasted into a client. */
export function instruction(text: string, why: string, by: string): Step {
  return statement(text.replaceAll(/^/gm, '-- '), why, by);
}

export function optional(step: Step): Step {
  return { ...step, optional: true };
}

/** The `by` of a restart. */
export const RESTART = 'a restart of the server';

/** Follows statements that raise a limit of Postgres. The database itself is set up before that restart. */
export const RESTART_FOR_LIMITS: Step = instruction(
  'restart Postgres, so that the higher limits apply',
  "Postgres reads these limits only at startup. A value on the server's command line overrides them.",
  RESTART,
);

/** Whether the step keeps the database from being set up. */
export function isBlocking({ text, optional: isOptional }: Pick<Step, 'text' | 'optional'>): boolean {
  return isOptional !== true && text !== RESTART_FOR_LIMITS.text;
}

/** Whether the step creates the role and so sets its password. Anywhere but at its end, the placeholder is part of a name. */
export function hasPassword({ text }: Step): boolean {
  return text.endsWith(PASSWORD_ENDING);
}

export function obstacleStep({ sql, what, owner }: NonNullable<TableFacts['obstacle']>): Step {
  const role = owner === undefined ? 'a user that may alter the table' : `the role "${owner}"`;
  return statement(sql, what, `${role}, at a time at which the table can be locked`, owner);
}

/** Bytes of a table up to which an index on it can be built within `STATEMENT_TIMEOUT`. */
const QUICKLY_INDEXED = 2 ** 30;

/** Why `--apply` leaves the index of a table to the user; null if it builds it. */
export function slowIndex(bytes: number): string | null {
  return bytes > QUICKLY_INDEXED
    ? `in a session without a timeout, because the table has ${bytesText(bytes)}`
    : null;
}

export const PRUNE_WHY = {
  grant: 'Lets pruning delete old rows.',
  index: 'Lets pruning find old rows. Writers continue while the index is built.',
} as const;

interface StatementRunner {
  readonly run: (sql: string) => Promise<unknown>;
  /** Quotes a password as a literal in the server's SQL dialect. */
  readonly literal: (text: string) => string;
  /** Whether an error means that the user lacks a privilege. */
  readonly isDenied: (error: unknown) => boolean;
}

/**
 * Implements `Database.run`. A managed service can deny a grant that its catalog seems to allow, so the other grants
 * are still given. Any other failure ends the run, as does a denied CREATE, on which later steps depend.
 */
export async function runSteps(
  steps: readonly Step[],
  password: string | null,
  { run, literal, isDenied }: StatementRunner,
  done: (step: Step) => void,
): Promise<void> {
  const quoted = password === null ? null : literal(password);
  const refused: { readonly step: Step; readonly cause: unknown }[] = [];
  for (const step of steps.filter(({ by }) => by === null)) {
    const sql =
      hasPassword(step) && quoted !== null ? step.text.slice(0, -PASSWORD_ENDING.length) + quoted : step.text;
    try {
      await run(sql.replace(/;$/, ''));
    } catch (cause) {
      refused.push({ step, cause });
      if (isDenied(cause) && !/^(create|do) /i.test(sql)) continue;
      break;
    }
    done(step);
  }
  const [first] = refused;
  if (first === undefined) return;
  const reasons = refused.map(({ step, cause }) => `${step.text} (${reasonOf(cause, password, quoted)})`);
  throw new SetupError(
    'SETUP_STATEMENT',
    `The server refused: ${reasons.join(', and: ')}.`,
    `Run ${refused.length === 1 ? 'this statement' : 'these statements'} as a privileged user, then run the command again to continue. Or give the command such a user with --url.`,
    // A server quotes the statement in its error, and with it the password.
    hasPassword(first.step) ? {} : { cause: first.cause },
  );
}

function reasonOf(cause: unknown, password: string | null, quoted: string | null): string {
  const text = withoutCredentials(cause instanceof Error ? cause.message : String(cause));
  if (password === null || quoted === null) return text;
  return text.replaceAll(quoted, `'${PASSWORD}'`).replaceAll(password, PASSWORD);
}
