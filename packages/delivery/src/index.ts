export { deadLetterPages, moveEarlierDeadLetters } from './checkpoint/earlier-dead-letters.js';
export type { HistoryMarker } from './checkpoint/final-release.js';
export {
  isDiscarded,
  isOtherLog,
  isSameLog,
  isSameServer,
  rangesInLog,
  relationTo,
} from './checkpoint/log-relation.js';
export { DELIVER_AGAIN, PARKED_EVENTS } from './checkpoint/lost-store.js';
export { savedWitnesses } from './checkpoint/first-checkpoint.js';
export { saveMove } from './checkpoint/move.js';
export { OffsetClaim } from './checkpoint/offset-claim.js';
export {
  askSource,
  checkpointsOf,
  hasLostStore,
  loadProgress,
  progressOf,
  requireProgress,
  withSettledAhead,
  type ProgressConfig,
  type SavedProgress,
} from './checkpoint/progress.js';
export type { OperationsContext } from './commands/context.js';
export type { CommandOptions } from './commands/control-limits.js';
export type { ControlClient } from './commands/controls.js';
export {
  DeadLetterOperations,
  type DeadLetterClient,
  type DeadLetterPageOptions,
} from './commands/dead-letters.js';
export type { ErrorGroup, ErrorGroups } from './commands/error-groups.js';
export type { PayloadView } from './commands/keys.js';
export type {
  DeadLetterPlan,
  DeadLetterQuery,
  DeadLetterReport,
  DeadLetterRequest,
} from './commands/plans/plan.js';
export type { RetriedKeys } from './commands/retry-all.js';
export type { BatchOptions } from './config/batch.js';
export type { BreakerOptions } from './config/breaker.js';
export { storedAs, type PipelineConfig } from './config/config.js';
export { derivedPartOf, derivedScope, joinName, splitName } from './environment/scope.js';
export { isBeingSaved } from './commands/being-saved.js';
export type { Environment, EnvironmentIdentity, Standing } from './config/environment-port.js';
export { definedPipelines } from './environment/defined.js';
export { databaseIn } from './environment/place.js';
export { LINE_NOTE, recordPlace, SET_UP_NOTE } from './environment/record.js';
export { env } from './config/environment.js';
export { PipelineFilter, type FilterOption } from './config/filter.js';
export type { GroupsOptions } from './config/groups.js';
export type { HistoryConfig, HistoryOptions } from './config/history.js';
export type {
  AnyPipelineOptions,
  BatchHandler,
  BatchPipelineOptions,
  Handler,
  LoadedHandlers,
  LoadHandlers,
  LoadingPipelineOptions,
  LogKeys,
  PipelineOptions,
  ReplayStart,
  ThreadedPipelineOptions,
} from './config/options.js';
export { pruneSchema, type PruneConfig, type PruneOptions } from './config/prune.js';
export { pipelineName } from './config/schema.js';
export type { StartFromConfig, StartFromOptions } from './config/start-from.js';
export type { ThreadsOptions, ThreadsStatus } from './config/threads.js';
export { TypeList } from './config/type-list.js';
export { MAX_TIMEOUT, validated } from './config/validation.js';
export { configure } from './configure.js';
export { discardedAmong, discardMarksOf, insertMarkOf, mayBeEventOf } from './dead-letters/discard-marks.js';
export {
  checksumOf,
  differs,
  fingerprintOf,
  isIdentical,
  type MappingChanges,
} from './support/fingerprint.js';
export { deadLetterError } from './dead-letters/failure.js';
export { previewKeyMapping } from './dead-letters/key-mapping-guard.js';
export { BatchCallContext, succeededIn } from './engine/batch-context.js';
export { callInParts } from './engine/call-in-parts.js';
export type { BreakerStatus } from './engine/destination.js';
export { failureFields } from './engine/failures.js';
export { CallContext } from './engine/handler-context.js';
export {
  handleOnly,
  NOT_CALLED,
  openHandlers,
  refusingUndeliverable,
  type AnyHandler,
} from './engine/handlers.js';
export { idempotencyKey } from './engine/idempotency-key.js';
export { findInboxRefusal } from './engine/inbox-refusal.js';
export { lossIn, reportsLostEffects } from './engine/lost-effects.js';
export type { Erased, IdCheck, IdVerdict } from './engine/session-context.js';
export type { Rebuilt, Recorder, Recording } from './engine/recorder.js';
export { SessionContext, sharedLimits, type SharedLimits } from './engine/session-context.js';
export { LivePipeline } from './live-pipeline.js';
export { AggregateReader } from './partitions/aggregate-log.js';
export { identityIn, joinPositions, partitionOf, requirePositions } from './partitions/aggregate-position.js';
export { mapValues, openAll, partitionNumbers } from './partitions/per-partition.js';
export { Lifecycle } from './runners/lifecycle.js';
export { inOperation } from './checkpoint/operation.js';
export { LogRunner } from './runners/log-runner.js';
export type {
  EarlierLog,
  Recovery,
  RecoveryStatus,
  RunnerParts,
  RunnerRecovery,
} from './runners/recovery.js';
export { AlreadySettled } from './session/already-settled.js';
export { Background, type BackgroundWork } from './session/background.js';
export type { Intervention, SkipPlan } from './session/interventions.js';
export { Session } from './session/session.js';
export { loadAnyOffset } from './state/any-offset.js';
export { changeControls, editControls } from './state/change-controls.js';
export { loadFormer, removeFormer } from './state/former-controls.js';
export { keyDigest } from './telemetry/logger.js';
export {
  byReplay,
  ENDED_REPLAY,
  lastProcessOf,
  entryKey,
  NAMED_HANDLERS,
  REPLAY_PROCESS,
  replayHoldOf,
  replayHolds,
  splitHolds,
  type ReplayHold,
  type ReplayHoldView,
} from './state/replay-holds.js';
export { halfRebuiltOf, withHalfRebuilt, type HalfRebuilt } from './state/half-rebuilt.js';
export { errorText } from './status/error-text.js';
export type { GroupsStatus, GroupStatus } from './status/group-status.js';
export { readInstanceDetails, type InstanceDetails } from './status/instance-details.js';
export { InstanceReporter, type InstanceView } from './status/instance-reporter.js';
export { commandsFor } from './status/key-actions.js';
export { KeyExplainer, type StuckKey } from './status/key-facts.js';
export type { KeyView } from './status/key-view.js';
export { QUESTIONS, startOrAbandon, type KeyActions, type KeyWait } from './status/key-wait.js';
export { NO_DETAILS } from './status/observer.js';
export { REPAIR_ROWS, type Problem, type ProblemCode, type Severity } from './support/problem-codes.js';
export { parkedKeysOf, problemsOf, type StoreFacts } from './status/problems.js';
export { type PrunePause, type PruneStatus } from './status/prune-status.js';
export { besideActions } from './status/one-advice.js';
export { rootCausesOf, type RootCause } from './status/root-causes.js';
export type { PipelineStatus, StartFromStatus } from './status/status.js';
export type { StrandList, StrandQuery } from './status/strand-list.js';
export type { StrandView } from './status/strand-view.js';
export { inOwnContext } from './support/call-origin.js';
export {
  completeHistory,
  completeSource,
  completeStore,
  type CompleteHistory,
  type CompleteOutbox,
  type CompleteRecovery,
  type CompleteSource,
} from './support/complete-ports.js';
export { currentRows, firstRows, referenceOf, rowPages, ROWS_PER_QUERY } from './support/current-rows.js';
export { errorFields } from './support/error-fields.js';
export { isRetryable, PipelineError, problemOf, unlessStopped } from './support/errors.js';
export { digestOf, HandledEvents, type EventName } from './support/handled-events.js';
export { hasOutboxTable, outboxServerOf } from './support/outbox-server.js';
export { markAsBacklog } from './support/backlog-stream.js';
export { overlay } from './support/overlay.js';
export { withOwnEvents } from './support/own-events.js';
export { pages, summariesOf } from './support/pages.js';
export {
  decodePosition,
  earlierPosition,
  inLog,
  isLogPosition,
  olderRowPosition,
  precedesLog,
  recordedPosition,
  repairOf,
  repairPosition,
  type Compare,
  type OlderRowPosition,
  type RepairPosition,
} from './support/position.js';
export {
  decodeProgress,
  fieldsOf,
  isOfReplay,
  recordsOf,
  replacing,
  withoutRecords,
  type Progress,
  type Records,
} from './support/progress.js';
export { Condition, Tasks } from './support/promises.js';
export { erasedKeyOf, isErasedKey, keyDigestOf } from './support/erased-key.js';
export { canonicalKey, isSameKey, printablePrefix, shortKey } from './support/short-key.js';
export { TopN } from './support/top-n.js';
export { parkable, parkedError, UNKNOWN_KEY, withError, withFields } from './support/undeliverable.js';
export { CHANNELS, listen, type StrandlineEventName, type StrandlineEvents } from './telemetry/channels.js';
export type { Totals } from './telemetry/counters.js';
export { HandlerCall, type CallWrapper, type Timing } from './telemetry/handler-call.js';
export type { Storyteller } from './engine/storyteller.js';
export { Happenings } from './telemetry/happenings.js';
export type { HungCall } from './telemetry/hung-calls.js';
export { hashedKey, SILENT_LOG } from './telemetry/logger.js';
export type { PipelineState } from './telemetry/states.js';
export { payloadViewOf } from './commands/keys.js';
export { letterRecord, type LetterRecord } from './commands/letter-record.js';
export { detailsOf, sortInstances, type Instance, type Instances } from './status/instances.js';
export { shellWord } from '@strandline/core';
export { deadLettersCommand, releaseCommand, rebuildCommand } from './support/key-commands.js';
export { causeOf } from './status/key-facts.js';
export { errorWarning } from './support/warnings.js';
