import {
  advise,
  answerOf,
  durationText,
  fail,
  pass,
  strandline,
  warn,
  type Asked,
  type Check,
  type DeadLetterLimits,
  type RemedyLike,
  type Verdict,
} from '@strandline/core';

interface LettersFacts {
  readonly limits: DeadLetterLimits;
  /** Why the database cannot store dead letters; null if it can. */
  readonly database: Asked<string | null>;
  readonly tables: Asked<TablesState>;
  /** Null unless the tables are usable. */
  readonly held: Asked<LetterUsage | null>;
}

export type TablesState =
  | { readonly kind: 'usable' }
  /** Some tables do not exist, or this user cannot see them. `refusal` says why it cannot create them. */
  | { readonly kind: 'missing'; readonly refusal: string | null; readonly remedy: RemedyLike }
  /** Migrations up to `version` are pending. */
  | { readonly kind: 'outdated'; readonly version: number; readonly ddl: string }
  /** The tables have the wrong version or columns, or this user may not use them. */
  | { readonly kind: 'unusable'; readonly problem: string; readonly remedy: RemedyLike };

export interface LetterUsage {
  /** Dead letters that are waiting or skipped. */
  readonly all: number;
  /** The most waiting dead letters of any one key. */
  readonly ofKey: number;
  readonly keys: number;
  /** The age in seconds of the oldest waiting dead letter; null if none is waiting. */
  readonly oldest: number | null;
}

/** The share of a limit at which doctor warns. */
const NEAR_LIMIT = 0.8;
/** Seconds. Operators are expected to review dead letters daily. */
const MAX_WAIT = 86_400;

/** Judges the server's reason for refusing a write, or null. */
export const WRITABLE_CHECK: Check<string | null> = {
  /** The server accepts a read-write transaction. If it does not, the other checks of the store are omitted. */
  check: 'letters-writable',
  why: 'The pipeline writes dead letters, history and checkpoints to this database, and cannot start or save its offset without it.',
  judge: (refusal: string | null): Verdict =>
    refusal === null
      ? pass('the database accepts writes from this user')
      : fail(
          `the database is read-only for this user (${refusal})`,
          'Give the option deadLetters the address of the primary (the writer endpoint). If this is the primary, end its read-only mode.',
        ),
};

export const LETTERS_CHECKS: readonly Check<LettersFacts>[] = [
  {
    /** The database's encoding can store any Unicode text. */
    check: 'letters-database',
    why: 'A dead letter must store its event without changing any character.',
    judge: ({ database }: LettersFacts): Verdict | null => {
      const problem = answerOf(database);
      return problem === null
        ? pass('the database encoding supports all Unicode text')
        : fail(problem, 'Name a UTF8 database in the option deadLetters.');
    },
  },
  {
    /** The tables exist and are usable, or can be created. */
    check: 'letters-tables',
    why: 'Events that fail permanently are stored in these tables. Without them, a failed key keeps the offset from advancing.',
    judge: ({ tables: asked }: LettersFacts): Verdict | null => {
      const tables = answerOf(asked);
      if (tables.kind === 'usable') return pass('the tables exist, and this user can use them');
      if (tables.kind === 'unusable') return fail(tables.problem, tables.remedy);
      if (tables.kind === 'outdated')
        return warn(
          `the tables need a migration to version ${String(tables.version)}; the next start applies it if this user ` +
            'can alter them',
          tables.ddl,
        );
      const { refusal, remedy } = tables;
      return refusal === null
        ? pass('the tables do not exist yet; the first start creates them')
        : fail(`the tables do not exist, and this user cannot create them (${refusal})`, remedy);
    },
  },
  {
    /** Less than 80% of `parking.limits` is used. */
    check: 'letters-limits',
    why: 'A key that reaches a limit halts and keeps the offset from advancing.',
    judge: ({ held: asked, limits }: LettersFacts): Verdict | null => {
      const held = answerOf(asked);
      if (held === null) return null;
      const found =
        `${String(held.all)} of ${String(limits.inAll)} dead letters, ${String(held.ofKey)} of ` +
        `${String(limits.perKey)} for the largest key`;
      const share = Math.max(held.all / limits.inAll, held.ofKey / limits.perKey);
      const remedy = advise`Run ${strandline('dead-letters', 'list')}, then retry, skip or discard. Or raise parking.limits in the config.`;
      if (share >= 1) return fail(found, remedy);
      return share >= NEAR_LIMIT ? warn(found, remedy) : pass(found);
    },
  },
  {
    /** No key has been parked for a day. */
    check: 'letters-waiting',
    why: 'New events of a parked key wait behind its dead letters.',
    judge: ({ held: asked }: LettersFacts): Verdict | null => {
      const held = answerOf(asked);
      if (held === null) return null;
      if (held.oldest === null) return pass('no key is parked');
      const found = `${String(held.keys)} ${held.keys === 1 ? 'key is' : 'keys are'} parked, the oldest for ${durationText(held.oldest)}`;
      return held.oldest < MAX_WAIT
        ? pass(found)
        : warn(
            found,
            advise`Run ${strandline('dead-letters', 'list', '--state', 'waiting', '--older-than', '24h')}.`,
          );
    },
  },
];
