export type { Batch } from './scheduler/batches/batch.js';
export type { Bookmark, BookmarkStore } from './ports/offsets/bookmarks.js';
export type { CheckpointStore, StoredCheckpoint, StoredOwner } from './ports/sql-store/checkpoint.js';
export { CircuitBreaker, FailingHead, type BreakerPolicy, type Probe } from './pacing/circuit-breaker.js';
export {
  NO_CONTROLS,
  type Controls,
  type ControlStore,
  type FormerControls,
  type HeldKey,
  type Order,
} from './ports/offsets/controls.js';
export { MemoryState } from './ports/offsets/memory-state.js';
export type { PipelineOffsets } from './ports/offsets/offset.js';
export { CALL_RECORD, callRecordOf, type CallRecord } from './handler/call-record.js';
export type { CrossKeyBatches } from './scheduler/batches/cross-key-batches.js';
export { DeferError, deferralOf, inboxWait, isInboxWait } from './handler/deferral.js';
export type { DiagnosisRequest, StartDiagnosis } from './ports/source/diagnosis.js';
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
  DeadLetterResult,
  DeadLetterState,
  MigrationReport,
  NewDeadLetter,
  ResolveCheck,
  ParkedKey,
  ParkedKeyState,
} from './ports/sql-store/dead-letters.js';
export { CLOCK_WHY, clockVerdict, type ClockReading } from './findings/clock-difference.js';
export {
  invariant,
  isKnownOutage,
  isRefusal,
  InvariantError,
  OwnershipLostError,
  PermanentError,
  StrandlineError,
  type ErrorDetails,
} from './errors/errors.js';
export {
  CLOCK_TOLERANCE,
  comparableKey,
  eventFingerprint,
  isOtherRow,
  isRedelivery,
  isReusableId,
  isSameTime,
  recordedTimeOf,
  SNAPSHOT_PREFIX,
  type EventOrigin,
} from './checksums/event-fingerprint.js';
export { recordOf, restoreEvent, type EventRecord } from './events/event-record.js';
export type { OutboxEvent, PayloadFormat, Transaction } from './events/event.js';
export { Executor, type ExecutorCounts, type ExecutorOptions } from './scheduler/executor.js';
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
} from './findings/finding.js';
export {
  advise,
  AS_ADMINISTRATOR,
  asAnswer,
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
  KEEP_HISTORY,
  RUN_SETUP,
  resetting,
  shellWord,
  strandline,
  variableWith,
  warning,
  type Remedy,
  type RemedyCommand,
  type RemedyLike,
} from './remedy/index.js';
export { asSentence, gapRemedy, gapWaysOf, REPAIR_STEPS, type GapWays } from './remedy/index.js';
export { CHECK_THE_SERVER, isServerAway } from './errors/server-away.js';
export { timedBy, withAttempt, type FailedAttempts, type FailureHistory } from './errors/failure-history.js';
export {
  givesSameKeys,
  type KeyCollation,
  type KeyMapping,
  type KeyMappingStore,
} from './ports/source/key-mapping.js';
export { causesOf, cut, cutChain, joinCauses, MAX_CAUSES, splitCauses, withCauses } from './errors/causes.js';
export { copyEvent, originalOf } from './events/event-copy.js';
export { markAsRouter, routerKindOf } from './handler/router-mark.js';
export { keepingOrder } from './handler/keeping-order.js';
export type { Mistake } from './handler/mistake.js';
export {
  readableHeadersOf,
  EVENT_OVERHEAD,
  LazyEvent,
  NO_COLUMNS,
  type EventTexts,
  type KeyTypes,
} from './events/lazy-event.js';
export type {
  BatchContext,
  HandlerContext,
  ReplayRun,
  RetryAfterOptions,
} from './handler/handler-context.js';
export type { HandlerEnvironment, RemovalScope } from './handler/handler-environment.js';
export type { HandlerDiagnosisRequest, HandlerParts } from './handler/handler-parts.js';
export { letterInStory } from './ports/sql-store/letter-in-story.js';
export type { DeadLetterReason } from './ports/sql-store/letter-reason.js';
export {
  continued,
  isSameCommitTime,
  recordedOutcome,
  storyAt,
  withNote,
  type EventStory,
  type RecordedOutcomes,
  type StoryAction,
  type StoryFailure,
  type StoryOutcome,
} from './ports/sql-store/stories.js';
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
} from './ports/sql-store/history.js';
export { UNDELIVERABLE_CHECKSUM } from './ports/sql-store/history.js';
export { keyChecksumOf, keyStampOf } from './checksums/key-stamp.js';
export { isPermanent, withoutEventText } from './events/invalid-json.js';
export type { IdListStore } from './ports/sql-store/id-lists.js';
export { canonicalJson, hasSpelling } from './checksums/json-spellings.js';
export type { GapKind, KeptLog, LogRecovery, LogRelation, RepairLock } from './ports/source/log-recovery.js';
export type { Logger } from './ports/logger.js';
export type { IdentityMismatch, IdentityRequest } from './ports/source/identity-check.js';
export {
  compareIdentities,
  identityKey,
  mismatchOf,
  movedTo,
  parseIdentity,
  relationToOutbox,
  serverOf,
} from './ports/source/saved-identity.js';
export type { ControlRecord, MergePoint, StateStore } from './ports/sql-store/state-store.js';
export type { InstanceStore, InstanceReport, RenewingInstanceStore } from './ports/offsets/instances.js';
export { parseJsonNumbers } from './events/json-numbers.js';
export { integerText } from './events/integer-text.js';
export { UNCHECKED_SERVERS, type LogDoubt, type OnDoubt } from './ports/source/log-doubt.js';
export type { LogReader, LogReaderRequest, LogStart, LogState } from './ports/source/log-reader.js';
export type {
  CommitResult,
  Offset,
  OffsetChange,
  OffsetSeed,
  OffsetStore,
  RegisteredPipeline,
  ReplacedOffset,
} from './ports/offsets/offset.js';
export {
  partOf,
  readPart,
  type JoinRequest,
  type Membership,
  type PartitionedSource,
} from './ports/source/partitioned-source.js';
export type { ParkedStrand } from './scheduler/parked-strand.js';
export { Permits, type PermitWaiter } from './pacing/permits.js';
export type { Position, PositionRange } from './position.js';
export type {
  HeldBack,
  OldPartition,
  OutboxPruner,
  Relation,
  RemainingCopy,
  RemainingRows,
  Removal,
  ReplicaLag,
  RowErasure,
  RowKey,
  RowScan,
  RowTime,
  PrunerRequest,
  ServerLoad,
} from './ports/source/outbox-pruner.js';
export type {
  Boundaries,
  Boundary,
  OrderedRows,
  OrderValues,
  OutboxReader,
  RowFingerprint,
  RowReference,
  SnapshotTable,
  TableOrder,
  ScannedRows,
  TableSize,
} from './ports/source/outbox-reader.js';
export { PAGE_BYTES, pagesOf, rowBytes } from './ports/source/paging.js';
export { PROBE_RULES, probeGroupOf } from './scheduler/probe-choice.js';
export { Ramp } from './pacing/ramp.js';
export { RateLimiter } from './pacing/rate-limiter.js';
export {
  isPresumedLimit,
  presumedLimit,
  RateRefusals,
  suspectDelay,
  type Blame,
} from './pacing/rate-refusals.js';
export {
  backoff,
  delayCeiling,
  isRetryable,
  type FailureCharge,
  type RetryPolicy,
} from './pacing/retry-policy.js';
export { isSameError, shortError, wholeError, type ShortError } from './errors/short-error.js';
export type { SourceBatch } from './ports/source/source-batch.js';
export { isRenumbered, RENUMBERED_FIELD, type SourceIdentity } from './ports/offsets/source-identity.js';
export type {
  OpenRequest,
  RetentionStatus,
  Source,
  SourceStatus,
  Hazard,
  SourceStream,
} from './ports/source/source.js';
export { Strand, type Group, type HeadAttempts, type StrandState } from './scheduler/strands/strand.js';
export { withoutBoundValues } from './errors/bound-values.js';
export { readThrown, readVerbatim } from './errors/thrown.js';
export {
  bytesOf,
  bytesText,
  durationText,
  millisecondsOf,
  requireDuration,
  type Duration,
  type Size,
} from './config/units.js';
export { redactedFailure, withoutCredentials } from './errors/without-credentials.js';
export { NEWER_FORMAT_REMEDY, newerFormatProblem } from './errors/newer-format.js';
export {
  isUndeliverable,
  markUndeliverable,
  type EventFault,
  type ReadOptions,
  type UndeliverableEvent,
} from './events/undeliverable.js';
export { isReloadable, registerReloadable, reloadable, reloadableOptions } from './config/reloadable.js';
export type { PipelineResource, ResourcesRequest, SourceResources } from './ports/source/resources.js';
export type {
  DeadLetterFailure,
  DeadLetterOutcome,
  DeadLetterOverview,
  WaitingKey,
} from './ports/sql-store/letter-overview.js';
export { eventsIn } from './handler/events-in.js';
export type { Groups } from './scheduler/groups/groups.js';
export { formatJsonPath, parseJsonPath, type JsonPath } from './events/json-path.js';
export { LinkedSet, type Linked } from './scheduler/watermark/linked-set.js';
export type { Progress } from './scheduler/strands/progress.js';
export {
  clearsOnRebuild,
  REMOTE_CLEARING,
  remoteClearingOf,
  type RemoteClearing,
} from './handler/remote-clearing.js';
export { SENDS_EVENTS, sendsEvents, type ReplayNotes } from './handler/replay-notes.js';
export {
  inboxAccessOf,
  mayHaveExpired,
  setInboxAccess,
  type InboxAccess,
  type InboxAnswer,
  type InboxCoverage,
  type InboxOwner,
  type InboxRequest,
} from './handler/inbox-access.js';
export type { DueWitnesses, Loss, Witness, Witnesses } from './handler/witnesses.js';
export { INBOX_NEEDS, inboxNeedsOf, type InboxNeeds } from './handler/inbox-needs.js';
export {
  databaseOf,
  needsStore,
  WITHOUT_STORE,
  defaultsOf,
  schemaOf,
  SOURCE_DATABASE,
  SOURCE_DEFAULTS,
  SOURCE_OPERATION,
  SOURCE_SERVER,
  runningServerOf,
  operationOf,
  type OperationCheckpoints,
  type IdentifiedDatabase,
  type NotesOnce,
  type SourceDatabase,
  type SourceDefaults,
  type SourceDemands,
  type SourceSettings,
} from './ports/sql-store/source-database.js';
export {
  ignoreCheckOf,
  isRouteRefusal,
  routeCheckOf,
  setIgnoreCheck,
  setRouteCheck,
  type RouteCheck,
} from './handler/route-check.js';
export { markAsSharing, MAX_SHARED, sharingOf, type SharedCall, type Sharing } from './handler/sharing.js';
export {
  addTallies,
  NO_ROWS,
  type HorizonOutbox,
  type RecentPage,
  type RowTally,
} from './ports/source/horizon-outbox.js';
export type { StampedOutbox, TableStamp } from './ports/source/stamped-outbox.js';
