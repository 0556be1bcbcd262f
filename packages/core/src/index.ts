export type { Batch } from './batch.js';
export type { Bookmark, BookmarkStore } from './bookmarks.js';
export type { CheckpointStore, StoredCheckpoint, StoredOwner } from './checkpoint.js';
export { CircuitBreaker, FailingHead, type BreakerPolicy, type Probe } from './circuit-breaker.js';
export { NO_CONTROLS, type Controls, type ControlStore, type HeldKey, type Order } from './controls.js';
export { recognizeAcrossCopies } from './across-copies.js';
export { CALL_RECORD, callRecordOf, type CallRecord } from './call-record.js';
export type { CrossKeyBatches } from './cross-key-batches.js';
export { DeferError, deferralOf, inboxWait, isInboxWait } from './deferral.js';
export type { DiagnosisRequest, StartDiagnosis } from './diagnosis.js';
export type {
  CrashRecord,
  DeadLetter,
  DeadLetterStoreClient,
  DeadLetterStore,
  Failure,
  DeadLetterCounts,
  DeadLetterError,
  DeadLetterFence,
  DeadLetterFilter,
  DeadLetterLimits,
  DeadLetterReason,
  DeadLetterResult,
  DeadLetterState,
  MigrationReport,
  NewDeadLetter,
  ParkedKey,
  ParkedKeyState,
} from './dead-letters.js';
export { CLOCK_WHY, clockVerdict, type ClockReading } from './clock-difference.js';
export {
  invariant,
  isKnownOutage,
  isRefusal,
  InvariantError,
  OwnershipLostError,
  PermanentError,
  StrandlineError,
  type ErrorDetails,
} from './errors.js';
export {
  CLOCK_TOLERANCE,
  comparableKey,
  identityOf,
  isOtherRow,
  isRedelivery,
  isReusableId,
  isSameTime,
  recordedTimeOf,
  SNAPSHOT_PREFIX,
  type EventOrigin,
} from './event-identity.js';
export { recordOf, restoreEvent, type EventRecord } from './event-record.js';
export type { OutboxEvent, PayloadFormat, Transaction } from './event.js';
export { Executor, type ExecutorCounts, type ExecutorOptions, type FailureDecision } from './executor.js';
export {
  answerOf,
  fail,
  failWith,
  findingsOf,
  pass,
  warn,
  type Asked,
  type Check,
  type Finding,
  type Verdict,
} from './finding.js';
export {
  advise,
  AS_ADMINISTRATOR,
  COPY,
  forPipeline,
  givingUp,
  joined,
  makePasteable,
  MOVED_HERE,
  movedOrCopied,
  droppedOrCopied,
  pasteable,
  question,
  remedyOf,
  rememberVariable,
  RUN_SETUP,
  resetting,
  resettingDatabase,
  shellWord,
  strandline,
  variableWith,
  warning,
  type Remedy,
  type RemedyCommand,
  type RemedyLike,
} from './remedy/index.js';
export { asSentence, gapRemedy, gapWaysOf, REPAIR_STEPS, type GapWays } from './remedy/index.js';
export { CHECK_THE_SERVER, isServerAway } from './server-away.js';
export { timedBy, withAttempt, type FailedAttempts, type FailureHistory } from './failure-history.js';
export type { KeyMapping, KeyMappingStore } from './key-mapping.js';
export { causesOf, cut, cutChain, joinCauses, MAX_CAUSES, splitCauses, withCauses } from './causes.js';
export { copyEvent, originalOf } from './event-copy.js';
export { markAsRouter, routerKindOf, type UntypedTransaction } from './router-mark.js';
export { keepingOrder } from './keeping-order.js';
export type { Mistake } from './mistake.js';
export { EVENT_OVERHEAD, LazyEvent, NO_COLUMNS, type EventTexts } from './lazy-event.js';
export type { BatchContext, HandlerContext, ReplayRun, RetryAfterOptions } from './handler-context.js';
export { IS_GUARDED, type HandlerDiagnosisRequest, type HandlerParts } from './handler-parts.js';
export type {
  DiscardedEvent,
  EntryPlace,
  ErasureMark,
  EventContent,
  ExpiredSegment,
  HistoryEntry,
  HistoryFence,
  HistoryHold,
  HistoryRead,
  HistorySegment,
  HistorySettings,
  HistorySpan,
  HistoryState,
  HistoryStore,
  HistoryWrite,
  IdChecksum,
  KeyStamp,
  RecordedEntry,
  RecordedId,
  RememberedId,
} from './history.js';
export { UNDELIVERABLE_CHECKSUM } from './history.js';
export { keyChecksumOf, keyStampOf } from './key-stamp.js';
export { isPermanent, withoutEventText } from './invalid-json.js';
export type { IdListStore } from './id-lists.js';
export { canonicalJson, hasSpelling } from './json-spellings.js';
export type { GapKind, KeptLog, LogRecovery, LogRelation, RepairLock } from './log-recovery.js';
export type { Logger } from './logger.js';
export type { IdentityMismatch, IdentityRequest } from './identity-check.js';
export {
  compareIdentities,
  identityKey,
  mismatchOf,
  movedTo,
  parseIdentity,
  relationToOutbox,
  serverOf,
} from './saved-identity.js';
export type { UrlDatabase, UrlDatabaseFacts } from './url-database.js';
export type { ControlRecord, MergePoint, StateStore } from './state-store.js';
export type { InstanceStore, InstanceReport, RenewingInstanceStore } from './instances.js';
export { integerText } from './integer-text.js';
export type { LogReader, LogReaderRequest, LogStart, LogState } from './log-reader.js';
export type {
  CommitResult,
  Offset,
  OffsetChange,
  OffsetSeed,
  OffsetStore,
  RegisteredPipeline,
  ReplacedOffset,
} from './offset.js';
export {
  partOf,
  readPart,
  type JoinRequest,
  type Membership,
  type PartitionedSource,
} from './partitioned-source.js';
export type { ParkedStrand } from './parked-strand.js';
export { Permits, type PermitWaiter } from './permits.js';
export type { Position, PositionRange } from './position.js';
export type {
  HeldBack,
  OldPartition,
  OutboxPruner,
  Relation,
  ReplicaLag,
  RowErasure,
  RowKey,
  RowScan,
  RowTime,
  PrunerRequest,
  ServerLoad,
} from './outbox-pruner.js';
export type {
  OrderedRows,
  OutboxReader,
  RowReference,
  RowSuccession,
  ScannedRows,
  ScanReason,
  TableSize,
} from './outbox-reader.js';
export { PAGE_BYTES, pagesOf, rowBytes } from './paging.js';
export { PROBE_RULES, probeGroupOf } from './probe-choice.js';
export { Ramp } from './ramp.js';
export { RateLimiter } from './rate-limiter.js';
export { isPresumedLimit, presumedLimit, RateRefusals, suspectDelay, type Blame } from './rate-refusals.js';
export {
  delayCeiling,
  isRetryable,
  nextDelay,
  type FailureCharge,
  type RetryPolicy,
} from './retry-policy.js';
export { isSameError, shortError, type ShortError } from './short-error.js';
export type { SourceBatch } from './source-batch.js';
export { isRenumbered, RENUMBERED_FIELD, type SourceIdentity } from './source-identity.js';
export type { OpenRequest, RetentionStatus, Source, SourceStatus, Hazard, SourceStream } from './source.js';
export { Strand, type Group, type HeadAttempts, type StrandState } from './strand.js';
export { decodeTextFile } from './text-file.js';
export { readThrown, type Thrown } from './thrown.js';
export {
  bytesOf,
  bytesText,
  durationText,
  millisecondsOf,
  requireDuration,
  type Duration,
  type Size,
} from './units.js';
export { Mark, Watermark } from './watermark.js';
export { redactedFailure, withoutCredentials } from './without-credentials.js';
export { NEWER_FORMAT_REMEDY, newerFormatProblem } from './newer-format.js';
export {
  isUndeliverable,
  markUndeliverable,
  type EventFault,
  type ReadOptions,
  type UndeliverableEvent,
} from './undeliverable.js';
export { isReloadable, registerReloadable, reloadable, reloadableOptions } from './reloadable.js';
export type { PipelineResource, ResourcesRequest, SourceResources } from './resources.js';
export type {
  DeadLetterFailure,
  DeadLetterOutcome,
  DeadLetterOverview,
  WaitingKey,
} from './letter-overview.js';
export { eventsIn } from './events-in.js';
export type { GroupOptions, Groups } from './groups.js';
export { formatJsonPath, parseJsonPath, type JsonPath } from './json-path.js';
export { LinkedSet, type Linked } from './linked-set.js';
export type { Progress } from './progress.js';
export {
  clearsOnRebuild,
  REMOTE_CLEARING,
  remoteClearingOf,
  type RemoteClearing,
} from './remote-clearing.js';
export { SENDS_EVENTS, sendsEvents, type ReplayNotes } from './replay-notes.js';
export { INBOX_NEEDS, inboxNeedsOf, type InboxNeeds } from './inbox-needs.js';
export {
  databaseOf,
  defaultsOf,
  schemaOf,
  SOURCE_DATABASE,
  SOURCE_DEFAULTS,
  SOURCE_OPERATION,
  SOURCE_SERVER,
  runningServerOf,
  operationOf,
  type OperationCheckpoints,
  type DatabaseIdentity,
  type NotesOnce,
  type ServerTrace,
  type SourceDatabase,
  type SourceDefaults,
  type SourceDemands,
  type SourceSettings,
} from './source-database.js';
export { isRouteRefusal, routeCheckOf, setRouteCheck, type RouteCheck } from './route-check.js';
export { markAsSharing, MAX_SHARED, sharingOf, type SharedCall, type Sharing } from './sharing.js';
export { addTallies, NO_ROWS, type HorizonOutbox, type RecentPage, type RowTally } from './horizon-outbox.js';
export type { StampedOutbox, TableStamp } from './stamped-outbox.js';
