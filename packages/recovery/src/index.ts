export { verdictOf } from './coverage/coverage.js';
export { distinct, type OpenGap } from './coverage/gaps.js';
export { checkRewind } from './coverage/rewind.js';
export type { Projection } from './erase/context.js';
export { erase, type KeyErasure } from './erase/erase.js';
export type { ClosingRebuild, ErasedPipeline, EraseReport, Remainder } from './erase/report.js';
export { erasedDeliveries, erasedRecords } from './history/erasure-marks.js';
export { isVoid } from './history/generations.js';
export { HistoryNotes, listsOf, type Doubt } from './history/notes.js';
export { recordedRows } from './history/recorded-rows.js';
export { Restorer } from './history/restore.js';
export { expiredRecordOf } from './history/entries.js';
export { hasFinished, isCut, isLogSpan } from './history/spans.js';
export { entriesOf } from './history/stretches.js';
export { withoutRefuted } from './history/timeline.js';
export { removeBacklog, saveBacklog } from './key-replay/backlog.js';
export { pruneOnce, type PruneReport, type PruneRequest } from './prune/prune-once.js';
export { planLost, RepairPlan } from './repair/plan.js';
export { holdReportOf } from './replay/holds/hold-receipts.js';
export { partitionedOpener } from './replay/open-partitioned.js';
export { openWork } from './replay/work/open-work.js';
export type { LogTarget, RebuildOptions, ReplayOptions } from './replay/request/options.js';
export { RecordedLog } from './replay/reading/recorded-log.js';
export type {
  IncompleteKey,
  InboxCounts,
  KeyCounts,
  Replay,
  ReplayPreview,
  ReplayState,
  ReplayStatus,
  ReplaySummary,
} from './replay/report/replay.js';
export { tail, type TailOptions } from './replay/tail.js';
export type { NamedCount } from './replay/report/tally.js';
export { checkTarget, resolveTarget, startOf, targetOf, timeWarningAt } from './replay/request/targets.js';
export { parseTime, requireTime, TIME_EXAMPLES } from './replay/request/time.js';
export type { ReplayPlan } from './replay/request/plan.js';
export { Replays } from './replays.js';
export { OwnerRecovery, RECOVERY } from './runner-recovery.js';
export { isNew } from './start-from/first-start.js';
export { Origin } from './start-from/origin.js';
export { findOnlyInLog, hasEventsBeforeGap } from './verify/before-gap.js';
export { asGap, refuteLog } from './verify/change-of-server.js';
export { Comparison } from './verify/comparison.js';
export { openContext, withRepairLock, type VerifyContext } from './verify/context.js';
export { acceptingChanged, CHANGED_IDS } from './verify/findings.js';
export { adviseSetup, withSetupFirst } from './first-start/setup-advice.js';
export { setRemedy } from './support/add-to-problem.js';
export { HORIZON_SCHEDULE } from './verify/horizon-keeper.js';
export { ORDER_EVIDENCE } from './coverage/row-order.js';
export { horizonOutlook, type HorizonOutlook } from './verify/horizon-outlook.js';
export { noteLeftIds } from './verify/lost-ids.js';
export { isComparable, NO_COMPARISON, OnGap } from './verify/on-gap.js';
export { planEmptyRepair, planRepair, type PlannedRepair, type PlanRequest } from './verify/plan-repair.js';
export { answerReuses, openReuses } from './reuse/stops.js';
export { findRefutedOrder } from './verify/refuted-order.js';
export { acceptChanged } from './verify/changed-rows.js';
export { acceptReformatted } from './verify/reformatted.js';
export type {
  LogGap,
  MissingRow,
  RepairOptions,
  RepairReport,
  VerifyOptions,
  VerifyReport,
} from './verify/report.js';
export { acceptShownOrder } from './first-start/accepted-order.js';
export { checkFirstStart, followsLine } from './first-start/first-start.js';
export { DoubtError, LogDoubts } from './coverage/log-doubts.js';
export { countUnread, readUnreadIds } from './repair/unread-ids.js';
export {
  acceptLostStore,
  isStoreLost,
  noteLostStore,
  noteRepairOfStore,
  REPEATS_TABLE,
  verifyLostStore,
} from './first-start/lost-store.js';
export { confirmSetup, recordSetup, type RecordedSetup } from './first-start/setup-record.js';
export { stopAwaiting } from './ledger/starting-line.js';
export { entryOfStored } from './history/entries.js';
export { TABLE_PREFIX } from './history/erasures.js';
