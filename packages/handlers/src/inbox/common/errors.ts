import {
  advise,
  givingUp,
  PermanentError,
  question,
  strandline,
  StrandlineError,
  type ErrorDetails,
  type Remedy,
  type RemedyLike,
} from '@strandline/core';

/** The error codes of this package. */
export type InboxErrorCode =
  /**
   * An argument of `inbox()` or `batchInbox()` is invalid, the client is not supported, or two inboxes of one handler have the same
   * name. Correct what the message names.
   */
  | 'INBOX_CONFIG'
  /** The inbox's client uses Postgres.js 3, which can apply an effect twice. Upgrade the package `postgres` to version 4, or use `pg`. */
  | 'INBOX_DRIVER'
  /**
   * The table is missing and cannot be created, its user lacks a privilege, or it has the wrong definition. Run `strandline setup`, or
   * the SQL in the message as a privileged user.
   */
  | 'INBOX_SCHEMA'
  /**
   * Another environment of the pipeline has recorded effects in the inbox's database, so the pipeline has stopped before its own. Give
   * the inbox's client this environment's URL. If both belong there, set `severalEnvironments`. For any other case, the message has SQL.
   */
  | 'INBOX_ENVIRONMENT'
  /**
   * The connection was lost during the commit, or an ORM's commit failed. The retry runs the effect only if it did not commit. If
   * the error repeats, correct its cause.
   */
  | 'INBOX_COMMIT'
  /**
   * The transaction was rolled back, and the effect or adapter swallowed the error. Let the error propagate, or use a savepoint. If
   * an adapter has a timeout of its own, raise it.
   */
  | 'INBOX_ROLLED_BACK'
  /**
   * The effect timed out while its pool had no free connection. Run the effect's queries on `tx` or on a second pool, or
   * enlarge the pool.
   */
  | 'INBOX_POOL_EXHAUSTED'
  /**
   * The inbox's table lacks the records of committed effects, so the pipeline has stopped before the next event of an affected key. After
   * a failover or restore, run the replay in the message. If only that table was emptied or dropped, run the message's SQL instead.
   */
  | 'INBOX_EFFECTS_LOST'
  /**
   * The database failed over or restarted, so the pool may have connections to a former server. The pipeline begins a new session by
   * itself, and counts no attempt.
   */
  | 'INBOX_SERVER_CHANGED';

const TRANSIENT: ReadonlySet<InboxErrorCode> = new Set([
  'INBOX_COMMIT',
  'INBOX_ROLLED_BACK',
  'INBOX_POOL_EXHAUSTED',
  'INBOX_SERVER_CHANGED',
]);

export class InboxError extends StrandlineError<InboxErrorCode> {
  override readonly name = 'InboxError';

  constructor(code: InboxErrorCode, problem: string, remedy: RemedyLike, details: ErrorDetails = {}) {
    super(code, problem, remedy, { transient: TRANSIENT.has(code), ...details });
  }
}

/** The effect committed or rolled back the inbox's transaction. */
export class InboxEndedError extends PermanentError {
  /**
   * The effect ended the transaction itself, so part of its work may be committed. Not retried, because that could apply it
   * twice. Remove the statement, and check the data before you retry. On MySQL, the message says how to release the event.
   */
  readonly code = 'INBOX_ENDED';

  /** @param afterwards what the operator does once the effect is corrected */
  constructor(cause?: unknown, afterwards = 'Check the data before you retry.') {
    super(
      'The inbox effect ended its transaction, so part of its work may be committed. Remove COMMIT, ROLLBACK and statements that commit implicitly, such as CREATE TABLE, from the effect. ' +
        `If an ORM on a pool's tx sends them, pass its client to inbox(). ${afterwards}`,
      { cause },
    );
  }
}

/** A replay has reached an inbox through the user's function. */
export class InboxHiddenError extends PermanentError {
  /**
   * A replay has reached an inbox through a function of yours, so it could not check the inbox's records. The inbox has applied
   * nothing. Make the inbox itself the handler or a route, or rebuild.
   */
  readonly code = 'INBOX_HIDDEN';

  constructor() {
    super(
      'This inbox is called by another function, so a replay cannot check its records. Make the inbox itself the handler or a route, or rebuild.',
    );
  }
}

export function configError(problem: string): InboxError {
  return new InboxError('INBOX_CONFIG', problem, 'Correct the arguments of inbox(pool, effect, { … }).');
}

export function postgresJs3Error(): InboxError {
  return new InboxError(
    'INBOX_DRIVER',
    "The inbox's client uses Postgres.js 3, which can apply an effect twice if it loses the connection of a transaction.",
    'Upgrade the package postgres to version 4, or use the driver pg.',
  );
}

export function sameNameError(name: string): InboxError {
  return new InboxError(
    'INBOX_CONFIG',
    `Two inboxes in one handler call record their events under the name ${name}, so the second would skip its effect.`,
    "Leave the first as it is, and give each further one a name: inbox(pool, effect, { name: 'audit' }).",
  );
}

export function givenBatchError(): InboxError {
  return new InboxError(
    'INBOX_CONFIG',
    'The pipeline has the option batch, but inbox() handles single events.',
    'Use batchInbox(), or remove the option. For fewer transactions with the same effect, give inbox() { shareTransactions: true }.',
  );
}

/** `setup` reaches only the outbox's database. It learns the user from the inbox's client, so DATABASE_URL must stay the application's. */
function setUpOr(byHand: string): Remedy {
  return advise`Run ${strandline('setup')}, with an administrator in --url. If the inbox is not in the database of an outbox, ${byHand}`;
}

export const MISSING_GRANTS: Remedy = setUpOr('grant its user select, insert and delete on the table.');

/** @param ddl the statements that create the table */
export function missingTableError(problem: string, ddl: readonly string[], cause?: unknown): InboxError {
  return new InboxError(
    'INBOX_SCHEMA',
    problem,
    setUpOr(`create the table as a privileged user, with exactly this: ${ddl.join('; ')};`),
    cause === undefined ? {} : { cause },
  );
}

export function wrongTableError(problem: string, ddl: readonly string[]): InboxError {
  return new InboxError(
    'INBOX_SCHEMA',
    problem,
    `Choose another table with inbox(…, { table }), or recreate it as a privileged user, with exactly this: ${ddl.join('; ')};`,
  );
}

export function twoTablesError(one: string, other: string, example: string): InboxError {
  return new InboxError(
    'INBOX_SCHEMA',
    `There are two inbox tables, ${one} and ${other}.`,
    `Name the one that has this pipeline's records, as in { table: '${example}' }.`,
  );
}

interface ForeignRecords {
  readonly pipeline: string;
  /** That of the inbox, if it differs. */
  readonly name: string | undefined;
  readonly table: string;
  /** The one that the inbox's client connects to, and its server, because a copy has its original's name. */
  readonly database: string;
  /** The environments that have claimed the table. */
  readonly others: readonly string[];
  /** The statements that delete the records, and those that give them to this environment if it has an id. */
  readonly clear: string;
  readonly keep: string | null;
}

export function environmentError({
  pipeline,
  name,
  table,
  database,
  others,
  clear,
  keep,
}: ForeignRecords): InboxError {
  const who =
    others.length === 0
      ? '(running a release up to 0.7.0)'
      : `(${others.map((one) => `${one}…`).join(', ')})`;
  const orShared =
    others.length === 0 && name !== undefined
      ? ` Or a test or another pipeline has, through an inbox with the name ${name}. Such records count as this environment's own.`
      : '';
  return new InboxError(
    'INBOX_ENVIRONMENT',
    `The inbox connects to the database ${database}, where another environment of the pipeline ${pipeline} ${who} has recorded effects in ${table}.${orShared}`,
    question(
      "Do this environment's effects belong in that database?",
      ['they do not', "Give the inbox's client this environment's URL."],
      ['several environments feed it', 'Pass { severalEnvironments: true } to the inbox.'],
      [
        "the records are this environment's own",
        keep === null
          ? 'Start the pipeline. Its error has the statement that says so.'
          : `Run there: ${keep}`,
      ],
      [
        'the other environment no longer writes to it, because it is gone or that is a copy of its database',
        `Delete its records there: ${clear}`,
      ],
    ),
  );
}

export function commitError(cause: unknown): InboxError {
  return new InboxError(
    'INBOX_COMMIT',
    'The connection was lost during COMMIT of an inbox transaction.',
    'No action is needed: the retry runs the effect only if the transaction did not commit.',
    { cause },
  );
}

/** An ORM's commit also runs the application's hooks, whose errors look like those of a lost connection. */
export function ormCommitError(cause: unknown): InboxError {
  return new InboxError(
    'INBOX_COMMIT',
    "The ORM's commit of an inbox transaction failed, or its connection was lost.",
    "The retry runs the effect only if the transaction did not commit. If the cause is not a lost connection, correct it: it may be in one of the ORM's hooks.",
    { cause },
  );
}

export function uncommittedError(): InboxError {
  return new InboxError(
    'INBOX_ROLLED_BACK',
    'The ORM, the adapter or the effect ended the inbox transaction without a COMMIT.',
    "The event will be retried. Set the ORM's timeout above handlerTimeout, rethrow errors in the adapter and the effect, and let nested transactions end before the effect does.",
  );
}

export function poolExhaustedError(): InboxError {
  return new InboxError(
    'INBOX_POOL_EXHAUSTED',
    'The inbox effect timed out while its pool had no free connection. An effect that also queries the pool, or the client of its ORM, waits for a connection while it holds one.',
    'Run its queries on tx, or on a second pool. If it already does, enlarge the pool. With an ORM, check the option connections.',
  );
}

export function serverChangedError(): InboxError {
  return new InboxError(
    'INBOX_SERVER_CHANGED',
    'The inbox has reached another server than in its earlier transactions, or one that has restarted.',
    'Let this error reach the pipeline, which then begins a new session. If the pool spreads its connections over the nodes of one cluster, set detectFailover: false.',
  );
}

interface LostEffects {
  readonly table: string;
  /** When the newest missing witness was recorded, in Unix milliseconds. */
  readonly newest: number;
  /** Where a replay must begin. Null if none can apply them all. */
  readonly from: number | null;
  /** The statements that make the inbox go on without them. */
  readonly accept: string;
}

export function effectsLostError({ table, newest, from, accept }: LostEffects): InboxError {
  const command = from === null ? 'rebuild' : 'replay';
  const apply =
    from === null
      ? advise`A replay cannot apply them all, because the inbox is called by a function of yours, an event was too old, or a rebuild has lost effects. Run ${strandline('rebuild')}, which needs onReplayStart (docs/guides/projections.md)`
      : advise`Run ${strandline('replay', '--from', new Date(from).toISOString())}, which applies only what the inbox lacks`;
  return new InboxError(
    'INBOX_EFFECTS_LOST',
    `The inbox's table ${table} lacks the record of an effect that was committed at ${new Date(newest).toISOString()}. If its database has gone back, as in a failover or restore, it has lost that effect and perhaps earlier ones.`,
    question(
      'Has the database lost effects?',
      [
        'it has, and the former one still exists',
        "Make the inbox's address lead to that, and start the pipeline.",
      ],
      ['it has, and the former one is gone', advise`${apply}, and start the pipeline.`],
      [
        "it has not, because only this table was emptied or dropped, or another inbox's database has the same name",
        `A replay would repeat effects. Run this there, and start the pipeline: ${accept}`,
      ],
      [`that ${command} has succeeded, and this error remains`, 'Run the same statements.'],
      ['you do not need the lost effects', givingUp('Run the same statements.', 'the lost effects')],
    ),
  );
}

export function rolledBackError(cause?: unknown): InboxError {
  return new InboxError(
    'INBOX_ROLLED_BACK',
    'The server rolled back the inbox transaction, but the effect caught the error and continued.',
    'Nothing was committed, and the event will be retried. Rethrow SQL errors, or use a savepoint around statements that may fail. On MySQL, a deadlock ends the transaction despite a savepoint.',
    { cause },
  );
}

/** Inside another transaction, or beside others on one connection, a commit of the inbox would not be final. */
export function notShared(instead: string): Error {
  return configError(`The inbox was given a transaction or a single connection. Pass ${instead}.`);
}
