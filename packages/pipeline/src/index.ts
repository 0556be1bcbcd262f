export type { BatchContext, HandlerContext } from '@strandline/core';
export type { BatchOptions, CrossKeyBatchOptions, PerKeyBatchOptions } from './config/batch.js';
export type {
  BatchHandler,
  BatchPipelineOptions,
  Handler,
  LogKeys,
  PipelineOptions,
  LoadedHandlers,
  LoadHandlers,
  ReplayStart,
  ThreadedPipelineOptions,
} from './config/options.js';
export type { BreakerOptions } from './config/breaker.js';
export type { BreakerStatus } from './delivery/engine/destination.js';
export type { ControlClient, CommandResult } from './operations/controls.js';
export type { KeyHistoryEntry, KeyHistoryKind } from './telemetry/happenings.js';
export type { Intervention, InterventionOptions } from './delivery/session/interventions.js';
export type { CommandOptions } from './operations/control-limits.js';
export type { PayloadView } from './operations/keys.js';
export type { DeadLetterPageOptions, DeadLetterClient } from './operations/dead-letters.js';
export type { FilterOption } from './config/filter.js';
export { env } from './config/environment.js';
export { PipelineError, type PipelineErrorCode } from './support/errors.js';
export {
  CHANNELS,
  listen,
  type BatchMessage,
  type CommitMessage,
  type KeyMessage,
  type DeadLettersMessage,
  type PipelineLabels,
  type OwnershipLostMessage,
  type OwnershipMessage,
  type PauseMessage,
  type ReconnectMessage,
  type ResumeMessage,
  type StateMessage,
  type StrandlineEventName,
  type StrandlineEvents,
  type StuckMessage,
  type ThreadMessage,
} from './telemetry/channels.js';
export type {
  CallWrapper,
  Timing,
  HandlerCall,
  HandlerCallKind,
  HandlerCallOutcome,
} from './telemetry/handler-call.js';
export { readInstanceDetails, type InstanceDetails } from './status/instance-details.js';
export type { BookmarkClient, BookmarkView } from './operations/bookmarks.js';
export type { OffsetClient, OffsetLogView, OffsetView, Review } from './operations/offsets.js';
export type { SkipOptions, SkippedEvent } from './operations/skip-event.js';
export type { OffsetMove } from './operations/offset-move.js';
export { LEFT_OUT } from './delivery/state/redact.js';
export { mergeDetails } from './status/aggregate.js';
export { NO_DETAILS } from './status/observer.js';
export type { Problem, ProblemCode, Severity } from './status/problem-codes.js';
export { parkedKeysOf, problemsOf, type StoreFacts } from './status/problems.js';
export { rootCausesOf, type RootCause } from './status/root-causes.js';
export { errorText } from './status/error-text.js';
export { KeyExplainer, type KeySources, type StuckKey } from './status/key-facts.js';
export { QUESTIONS, type KeyActions, type KeyWait } from './status/key-wait.js';
export { TrendMonitor } from './status/trends.js';
export { hashedKey } from './telemetry/logger.js';
export { definePipeline } from './api/define-pipeline.js';
export type { Pipeline } from './api/pipeline.js';
export type { PauseKind, PrunePause, PruneStatus, PruneState } from './status/prune-status.js';
export type { HistoryOptions } from './config/history.js';
export type { HistoryClient, HistoryCoverage, KeyEvents, RecordedEvent } from './operations/history.js';
export type { WaitOptions, WaitResult } from './operations/wait/waiters.js';
export type { StartFromOptions } from './config/start-from.js';
export type { PruneOptions } from './config/prune.js';
export type { PruneReport, PruneRequest } from './recovery/prune/prune-once.js';
export type { PruneOutcome, PruneSurvey } from './recovery/prune/pruning.js';
export type { EventFilter, LogTarget, RebuildOptions, ReplayOptions } from './recovery/replay/options.js';
export type {
  IncompleteKey,
  KeyCounts,
  Replay,
  ReplayPreview,
  ReplayState,
  ReplayStatus,
  ReplaySummary,
} from './recovery/replay/replay.js';
export type {
  LogGap,
  MissingRow,
  RepairOptions,
  RepairReport,
  VerifyOptions,
  VerifyReport,
} from './recovery/verify/report.js';
export type { TailOptions } from './recovery/replay/tail.js';
export type { NamedCount } from './recovery/replay/tally.js';
export {
  normalTime,
  parseTime,
  TIME_EXAMPLES,
  type ParsedTime,
  type TimeProblem,
} from './recovery/replay/time.js';
export { REPLAY_PROCESS, splitHolds, type ReplayHoldView } from './delivery/state/replay-holds.js';
export type { PauseReason, PipelineState } from './telemetry/states.js';
export type { KeyView, DeadLetterView, WaitingEvent } from './status/key-view.js';
export type { StrandList, StrandQuery, StrandSort } from './status/strand-list.js';
export type { StrandView } from './status/strand-view.js';
export type { PartitionStatus, PipelineStatus, StartFromStatus } from './status/status.js';
export type { StoredReason, Totals } from './telemetry/counters.js';
export type { ThreadsOptions, ThreadsStatus } from './config/threads.js';
export { isSameKey, shortKey } from './support/short-key.js';
export type { DestroyItem, DestroyOptions } from './operations/destroy/destroy.js';
export type { ErrorGroup, ErrorGroups } from './operations/error-groups.js';
export type { RetriedKeys } from './operations/retry-all.js';
export type { HungCall } from './telemetry/hung-calls.js';
export { idempotencyKey } from './delivery/engine/idempotency-key.js';
export { isOtherLog } from './delivery/checkpoint/log-relation.js';
export { InvalidEventError } from './api/routing/errors.js';
export { route, routeEffect } from './api/routing/route.js';
export type { CompleteRoutes, RouteOptions, Router, Routes, TypedEvent } from './api/routing/types.js';
