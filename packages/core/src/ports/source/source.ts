import type { DiagnosisRequest } from './diagnosis.js';
import type { Finding } from '../../findings/finding.js';
import type { KeyMapping } from './key-mapping.js';
import type { IdentityMismatch, IdentityRequest } from './identity-check.js';
import type { OnDoubt } from './log-doubt.js';
import type { Logger } from '../logger.js';
import type { LogReader, LogReaderRequest, LogState } from './log-reader.js';
import type { LogRecovery } from './log-recovery.js';
import type { Offset, OffsetSeed } from '../offsets/offset.js';
import type { OutboxPruner, PrunerRequest } from './outbox-pruner.js';
import type { OutboxReader, SnapshotTable } from './outbox-reader.js';
import type { Position } from '../../position.js';
import type { ResourcesRequest, SourceResources } from './resources.js';
import type { SourceBatch } from './source-batch.js';
import type { SourceIdentity } from '../offsets/source-identity.js';
import type { ReadOptions } from '../../events/undeliverable.js';
import type { StrandlineError } from '../../errors/errors.js';
import type { Remedy } from '../../remedy/remedy.js';

/** The argument of `Source.open`. */
export interface OpenRequest {
  readonly pipeline: string;
  /** Loads the saved offset, which says where to acquire the log. */
  load(): Promise<Offset | null>;
  /** After `load` has found no offset: whether the pipeline is known to have run. It must not start from now then. */
  hasRun?(): boolean;
  /**
   * Takes the next epoch. Call it after acquiring the log and before reading. Reading starts at the offset
   * that this returns, not the one from `load`. A first run passes its start position as the seed.
   *
   * @param server answers for the server that is being opened, on a connection that is open already, until the stream is read.
   *   Unless it says that nothing has changed, the pipeline asks `Source.recovery` too.
   */
  claim(seed: OffsetSeed, server?: Pick<LogRecovery, 'isUnproven' | 'relate'>): Promise<Offset>;
  /** Call it before the first row of a start snapshot. It throws if the rows must not be delivered in their order. */
  readonly checkOrder?: ((tables: readonly SnapshotTable[]) => Promise<void>) | undefined;
  /** Called with a description of the owner when another process owns the log. */
  standby(owner: string): void;
  /** Throws unless the doubt has been accepted. */
  readonly onDoubt?: OnDoubt | undefined;
  readonly signal: AbortSignal;
  readonly log: Logger;
}

/** The settled log that a source retains for replays. */
export interface RetentionStatus {
  /** Bytes of settled log that are retained only for this purpose. */
  readonly heldBytes: number;
  /** True if a byte limit, the source's or the server's, keeps retention below its configured reach. */
  readonly yielded: boolean;
}

/** `problem` is a clause, and `remedy` a sentence or a statement to run. */
export interface Hazard extends Remedy {
  readonly problem: string;
}

/** A source's state, for status and logs. */
export interface SourceStatus {
  /**
   * `reconnecting`: the server is unreachable and the source is retrying. `paused`: backpressure has stopped
   * reading.
   */
  readonly state: 'streaming' | 'snapshot' | 'paused' | 'reconnecting' | 'closed';
  /** Bytes between the last delivered position and the last known end of the server's log. */
  readonly lagBytes: number | null;
  /** Records not delivered yet, for a log that counts records instead of bytes; otherwise null or absent. */
  readonly lagEvents?: number | null;
  /** How often the stream has reconnected since `open`. */
  readonly reconnects: number;
  /** While it is reconnecting: the error code of the last attempt. */
  readonly failure?: string | undefined;
  /** The remedy of that error. It has no key or secret. */
  readonly failureRemedy?: Remedy | undefined;
  /** A set-up under which events arrive, but that puts a promise at risk. Its texts have no key or secret. */
  readonly hazard?: Hazard | undefined;
  /** Present while the server accepts no writes and replicates none, so that no event can arrive. */
  readonly readOnly?: true;
  /** Why the server sends no events although it is connected. Absent while it does send them. */
  readonly withheld?: string | undefined;
  /** Null or absent if no retention is configured. */
  readonly retention?: RetentionStatus | null;
}

/** An owned, open log. */
export interface SourceStream {
  /** The claimed offset: reading resumes here. */
  readonly offset: Offset;
  /** The log's current identity. A failover may have changed its timeline since the claim. */
  readonly identity: SourceIdentity;
  /**
   * Yields batches in commit order; call it once. It reconnects by itself, throws a StrandlineError for a
   * permanent failure, and throws `OwnershipLostError` if another process has taken over. The source reads
   * ahead up to its buffer limit, and then pauses.
   */
  read(options?: ReadOptions): AsyncIterable<SourceBatch>;
  /**
   * Aborts with an `OwnershipLostError` as soon as the source knows that another process may own the log,
   * even while no batch is requested. `read` throws the same error. Closing the stream does not abort it.
   */
  readonly lost: AbortSignal;
  /**
   * Calls the listener immediately when ownership becomes unconfirmed, because the connection that holds the
   * lock is down or silent, and again when it is confirmed. No handler starts in between. Absent if the
   * source always knows.
   */
  onDoubt?(listener: (inDoubt: boolean) => void): void;
  /**
   * Resolves once the server confirms, after this call, that this process owns the log. It stays pending
   * while the server is unreachable, and forever if another process owns the log; `lost` then aborts. The
   * pipeline calls it after the process stalls, before starting another handler. Never rejects.
   */
  proveOwnership?(): Promise<void>;
  /**
   * False if producers set the commit times, so that they need not increase along the log and cannot bound
   * what is settled. Absent if the server assigns them in commit order.
   */
  readonly timesAreOrdered?: false;
  /** Orders two positions of this log: negative, zero or positive. */
  compare(a: Position, b: Position): number;
  /** The bytes of log between two positions; null if unknown. For a log that `confirm` releases. */
  bytesBetween?(a: Position, b: Position): number | null;
  /** Everything up to `position` is settled and durably saved: the log may be released up to there. */
  confirm(position: Position): void;
  /**
   * For `Source.needsFinalRelease`. Chooses a position beyond the end of the log and has `record` store it, possibly more
   * than once. It then fills the log up to there, so that those writes lie before it. Events can lie before it too.
   * Null if that did not succeed.
   */
  reserve?(record: (position: Position) => Promise<void>): Promise<Position | null>;
  status(): SourceStatus;
  /** Sends the last confirmed position and releases the log. Idempotent; ends `read`. */
  close(): Promise<void>;
}

/** Streams events in commit order from a log. Every implementation passes `sourceSuite` and `logReaderSuite`. */
export interface Source {
  /** A short name for logs, such as `postgres`. */
  readonly name: string;
  /** Absent if the source's keys do not depend on its options. */
  readonly keyMapping?: KeyMapping;
  /**
   * Whether the last process to stop should release the log up to its very end, past the pipeline's own writes. It opens
   * the source once more for that, without a new epoch. Ask after `open` was called.
   */
  needsFinalRelease?(): Promise<boolean>;
  /** The error with which the server keeps refusing new connections while the open ones work, or null. It asks no server. */
  refusedLogin?(): StrandlineError | null;
  /** Whether a start without an offset would deliver the existing rows again, although the pipeline has run before. */
  repeatsSnapshot?(request: Pick<OpenRequest, 'pipeline' | 'signal' | 'log'>): Promise<boolean>;
  /**
   * Checks the server, creates what is missing, waits for ownership of the log, claims the offset and seeks
   * to it. Throws a StrandlineError for a permanent failure.
   */
  open(request: OpenRequest): Promise<SourceStream>;
  /**
   * Reads the log alongside its owner. Throws a StrandlineError if the log no longer reaches back that far.
   */
  reader(request: LogReaderRequest): Promise<LogReader>;
  /** Returns the log's identity and extent. */
  inspect(request: Pick<LogReaderRequest, 'pipeline' | 'signal' | 'log'>): Promise<LogState>;
  /** The server's objects for the pipeline, such as its slot, for `destroy`. */
  resources?(request: ResourcesRequest): Promise<SourceResources>;
  /**
   * Returns null if the saved offset belongs to this source. Changes nothing. If absent, commands skip this
   * check.
   */
  compareIdentity?(request: IdentityRequest): Promise<IdentityMismatch | null>;
  /** Checks the server for settings that could lose unread log. Changes nothing. */
  diagnose?(request: DiagnosisRequest): Promise<readonly Finding[]>;
  /**
   * Opens a pruner for the outbox; null while another pruner holds its lock. Throws a StrandlineError if the
   * age of rows cannot be determined, or the user may not delete them.
   */
  pruner?(request: PrunerRequest): Promise<OutboxPruner | null>;
  /** Queries of the outbox table; null if the source is configured without one. The caller closes it. */
  outbox?(request: Pick<LogReaderRequest, 'pipeline' | 'signal' | 'log'>): Promise<OutboxReader | null>;
  /** This source as it reads the log of another pipeline, whose offset has the identity. Absent if the name decides that. */
  sibling?(
    request: Pick<LogReaderRequest, 'pipeline' | 'signal' | 'log'> & { readonly identity: SourceIdentity },
  ): Promise<Source>;
  /** How to continue after a gap in the log. It holds no connection. */
  recovery?(request: Pick<LogReaderRequest, 'pipeline' | 'signal' | 'log'>): Promise<LogRecovery>;
}
