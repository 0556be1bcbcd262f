export interface SetupOptions {
  /** The URL of an administrator of the pipelines' database. Default: the pipelines' own URL. */
  readonly url?: string | undefined;
  /** Also discards the pipelines' progress, dead letters and history in this database, without asking. Never use it after a restore. */
  readonly reset?: boolean | undefined;
  /** Confirms that a new pipeline is not another one of its outbox under a new name. */
  readonly newConsumer?: boolean | undefined;
  /** With `snapshot`, a first start also delivers the rows that exist now. Default: `now`. */
  readonly start?: 'now' | 'snapshot' | undefined;
}

export interface SetupReport {
  /** No required step remains. */
  readonly complete: boolean;
  /** In order. Empty if the database needed no change. */
  readonly steps: readonly {
    /** SQL, or a comment for a change outside SQL. It never has a password. */
    readonly text: string;
    readonly why: string;
    /** What a manual step requires; otherwise null. */
    readonly by: string | null;
    /** A role that can run a manual step, if one is known. */
    readonly as: string | null;
    readonly optional?: true;
    readonly done: boolean;
  }[];
  /** Sentences for the user, such as where a first start will begin. */
  readonly notes: readonly string[];
}
