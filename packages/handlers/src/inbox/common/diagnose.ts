import {
  fail,
  findingsOf,
  pass,
  warn,
  type Check,
  type Hazard,
  type Verdict,
  type Finding,
} from '@strandline/core';

/** The privileges that the inbox needs on its table. */
export const PRIVILEGES = ['select', 'insert', 'delete'] as const;

export type TableState =
  | { readonly kind: 'missing'; readonly mayCreate: 'yes' | 'no' | 'unknown' }
  | { readonly kind: 'invalid'; readonly problem: string }
  | { readonly kind: 'present'; readonly lacking: readonly string[] };

export interface InboxFacts {
  /** Qualified and quoted. */
  readonly table: string;
  /** Quoted. */
  readonly user: string;
  /** The statements that create the table. */
  readonly ddl: readonly string[];
  /** Whether the inbox may create the table. */
  readonly create: boolean;
  /** Set if an ORM's migrations can meet the table: the statements that move it away from them. */
  readonly move: readonly string[] | null;
  readonly state: TableState;
  readonly hazards?: readonly Hazard[] | undefined;
}

const INBOX_CHECKS: readonly Check<InboxFacts>[] = [
  {
    /** The table has the expected definition, or can be created. An ORM's migrations do not meet it. */
    check: 'inbox-table',
    why: 'No event can be handled without the inbox table.',
    judge: ({ table, ddl, create, move, state }: InboxFacts): Verdict | null => {
      const script = `${ddl.join('; ')};`;
      switch (state.kind) {
        case 'present':
          return move === null
            ? pass(table)
            : warn(
                `${table} is among the application's tables, where a migration tool may drop it`,
                `Stop the processes that use it, and move it: ${move.join('; ')};`,
              );
        case 'invalid':
          return fail(
            `${table} ${state.problem}`,
            `Choose another table with inbox(…, { table }), or recreate it: ${script}`,
          );
        case 'missing':
          if (!create) return fail(`${table} does not exist, and create is false`, script);
          if (state.mayCreate === 'yes')
            return pass(`${table} does not exist yet; the first event creates it`);
          return state.mayCreate === 'no'
            ? fail(`${table} does not exist, and this user may not create it`, script)
            : warn(
                `${table} does not exist yet; the first event creates it if this user has the privilege`,
                script,
              );
      }
    },
  },
  {
    /** The user may select, insert and delete. */
    check: 'inbox-privileges',
    why: 'The inbox inserts and reads records, and deletes expired ones.',
    judge: ({ table, user, state }: InboxFacts): Verdict | null => {
      if (state.kind !== 'present') return null;
      return state.lacking.length === 0
        ? pass(`this user may ${PRIVILEGES.join(', ')}`)
        : fail(
            `this user may not ${state.lacking.join(', ')}`,
            `grant ${state.lacking.join(', ')} on ${table} to ${user};`,
          );
    },
  },
  {
    /** Warns if the client lacks a member that one of the inbox's protections needs. */
    check: 'inbox-driver',
    why: 'Through such a client, a fault can commit an effect in part, or without the record of its event.',
    judge: ({ hazards = [] }: InboxFacts): Verdict | null =>
      hazards.length === 0
        ? null
        : warn(
            hazards.map(({ problem }) => problem).join(' '),
            hazards.map(({ remedy }) => remedy).join(' '),
          ),
  },
];

export function diagnoseInbox(facts: InboxFacts): readonly Finding[] {
  return findingsOf(INBOX_CHECKS, facts);
}
