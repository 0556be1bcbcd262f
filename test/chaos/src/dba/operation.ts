import type { Random } from '@strandline/test-kit';

/** A database with the tables `outbox` and `orders`, on servers that belong to one round. */
export interface Cluster extends AsyncDisposable {
  /** The superuser's URL on the current primary. */
  readonly url: string;
  /** Runs statements in one superuser session, and returns the rows of the last. */
  sql(...statements: string[]): Promise<Record<string, unknown>[]>;
}

export interface OperationContext<Target extends Cluster> {
  readonly cluster: Target;
  readonly random: Random;
  /** Commits outbox rows now, in addition to the background load. */
  readonly write: (transactions?: number) => Promise<void>;
}

/** Something that a DBA does. */
export interface Operation<Target extends Cluster> {
  /** The errors that the pipeline may stop with. Without any, it must deliver every row. */
  readonly stops?: readonly string[];
  /** The database itself loses commits. Only rows that remain in the table must be delivered. */
  readonly rewinds?: boolean;
  /** There is no background load during `run`. */
  readonly pausesWrites?: boolean;
  /** Runs while the pipeline is connected, which then catches up before `run`. */
  prepare?(context: OperationContext<Target>): Promise<void>;
  run(context: OperationContext<Target>): Promise<void>;
}

/** The operations of one kind of database, by name. */
export interface Catalog<Target extends Cluster> {
  /** They can follow each other in any order, and none may stop the pipeline. */
  readonly routine: Readonly<Record<string, Operation<Target>>>;
  /** One of them ends each round. */
  readonly disruptive: Readonly<Record<string, Operation<Target>>>;
}

/** An operation that runs each step and commits outbox rows after it. A list of statements shares a session. */
export function statements<Target extends Cluster>(...steps: (string | string[])[]): Operation<Target> {
  return {
    async run({ cluster, write }) {
      for (const step of steps) {
        await cluster.sql(...[step].flat());
        await write();
      }
    },
  };
}
