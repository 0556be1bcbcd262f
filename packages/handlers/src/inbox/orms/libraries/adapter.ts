/** Lets an inbox use a library that it does not know. */
export interface InboxAdapter<Tx> {
  /** Calls `work` in a new transaction on a connection of its own. Commits when `work` resolves, and rolls back when it rejects. */
  transaction(work: (tx: Tx) => Promise<void>): PromiseLike<unknown>;
  /** Runs one statement, which has no parameters, in that transaction. Resolves with `rows`, `[rows, …]` or `{ rows }`. */
  runSql(tx: Tx, sql: string): PromiseLike<unknown>;
  /**
   * False declares that `transaction` writes nothing between the end of `work` and its COMMIT. On MySQL, the inbox then commits in one
   * step even if it cannot find the adapter's connection. If the adapter does write there, a failure or crash loses those writes.
   * Default true.
   */
  readonly writesAtCommit?: boolean;
}

/** An adapter, with what the inbox knows beyond that of the libraries that it recognizes. */
export interface Library<Tx = unknown> extends InboxAdapter<Tx> {
  /** The size of its pool. */
  readonly connections?: number | undefined;
  /** In place of a transaction, this makes `runSql` use any connection of the pool. */
  readonly outside?: Tx;
  /** Runs a statement with `$1` parameters. Set if the library may prepare each distinct text and keep it. */
  readonly runBound?: (tx: Tx, sql: string, values: readonly string[]) => PromiseLike<unknown>;
  /** Whether `tx.commit()` and `tx.rollback()` return the connection to the pool at once. */
  readonly endsOnCall?: true;
  /** Whether it can write between the end of `work` and its COMMIT, as a flush or a subscriber does. */
  readonly mayWriteAtCommit?: true;
  /** Whether it can end the transaction while `work` is pending, as at a timeout of its own. */
  readonly mayEndUnasked?: boolean;
  /**
   * How the pool gets its connection back from an effect that has timed out, so that no further statement of it commits.
   *
   * - `release`: by the ORM's rollback, after which `tx` or its fence refuses statements.
   * - `disconnect`: by ending it on the server, because the library would still send them.
   * - Neither: only when the effect has ended. Postgres.js 3, for one, would send them on a new connection.
   */
  readonly atTimeout?: 'release' | 'disconnect' | undefined;
  /** Returns a view of `tx` that calls `check` before each statement, if `tx` itself stays usable after its end. */
  readonly fence?: (tx: Tx, check: () => void) => Tx;
}

/** The clients that an inbox recognizes, by the members that tell them apart. */
export type OrmClient =
  | { $transaction(...args: never[]): unknown }
  | { transaction(...args: never[]): unknown };

/** The type of a client's transaction. An overloaded method is read by its last signature. */
export type TransactionOf<Client> = Client extends {
  $transaction(work: (tx: infer Prisma) => never, options?: never): unknown;
}
  ? Prisma
  : Client extends { createQueryRunner(): unknown; readonly manager: infer Typeorm }
    ? Typeorm
    : Client extends { getQueryInterface(): unknown; transaction(): PromiseLike<infer Sequelize> }
      ? Sequelize
      : Client extends {
            getExecutor(): unknown;
            transaction(): { execute(work: (tx: infer Kysely) => never): unknown };
          }
        ? Kysely
        : Client extends { transaction(work: (tx: infer Tx) => never): unknown }
          ? Tx
          : never;
