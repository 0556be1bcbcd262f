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
