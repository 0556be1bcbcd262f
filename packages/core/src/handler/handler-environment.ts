/** The environment that a pipeline runs in, as far as its handlers must know it. It is plain data, because they may be in a thread. */
export interface HandlerEnvironment {
  /** It survives moves, failovers and the recovery of a lost SQL store. A reset gives a new one. */
  readonly id: string;
  /** What idempotency keys include of it. Null if a release up to 0.7.0 began the environment, which then keeps its keys. */
  readonly keyPart: string | null;
}

/** For whom `destroy` or a reset lists a handler's resources. The handler has its own connections, which may lead anywhere. */
export interface RemovalScope {
  /** Null if the pipeline has none of its own here, as in a copy. Absent if its source has no environments, as Kafka has none. */
  readonly environment?: HandlerEnvironment | null;
  /** The `IdentifiedDatabase.place` of the pipeline's source. */
  readonly place?: string | undefined;
  readonly isReset: boolean;
  /** No pipeline of the SQL store continues, so what they share can go too. */
  readonly clearsShared: boolean;
}
