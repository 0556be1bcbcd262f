export { isRenumbered } from '@strandline/core';
export { CONNECTIONS_WHY, connectionsVerdict } from './diagnose/connection-limit.js';
export { DiagnosticQueries, DIAGNOSTIC_TIMEOUT, ifAnswered } from './diagnose/diagnostic-queries.js';
export {
  dryStart,
  DryRunEnd,
  endDryRun,
  type StartOutcome,
  type StartRequest,
} from './diagnose/dry-start.js';
export { GROWTH_WHY, growthVerdict } from './diagnose/growth.js';
export { counterName, ORDER_WHY, orderVerdict } from './diagnose/row-order.js';
export { isDocument, scalarText, Unreadable } from './mapping/document-value.js';
export { DocumentCursor, isJsonDocument, NoDocument, openDocument, utf8Text } from './mapping/document.js';
export { ColumnReader, uuidDigits, type FieldValue } from './mapping/field-reader.js';
export { isPhpSerialized } from './mapping/php-serialized.js';
export { computeKey } from './mapping/row-fault.js';
export { fieldFault, fieldText, joinKey, RowFields } from './mapping/row-fields.js';
export { formatJsonPath, parseJsonPath, type JsonPath } from '@strandline/core';
export { mapsOtherTables, tableKeyMapping } from './options/key-mapping.js';
export {
  describeField,
  eitherSchema,
  jsonPathSchema,
  type ColumnField,
  type Field,
  type OutboxField,
} from './options/outbox-field.js';
export {
  filteredOut,
  hasIdPath,
  keyFields,
  keyTypesOf,
  outboxSchema,
  snapshotFilter,
  type OutboxKey,
  type OutboxRow,
  type OutboxTable,
  type OutboxTableOptions,
} from './options/outbox-options.js';
export {
  leavingTables,
  movedOrShared,
  nameTaken,
  otherPipelineTables,
  readsTable,
  tableMismatch,
} from './options/other-pipeline.js';
export { listTables, logTableChanges, movedTable, OutboxSet, savedPatterns } from './options/outbox-set.js';
export {
  anyKeyMapping,
  mappingsOf,
  outboxesSchema,
  tableKeyMappings,
  type OutboxesOptions,
} from './options/outboxes-options.js';
export { PRESETS, type OutboxPreset, type Preset } from './options/presets.js';
export { readerFields, type ReaderConfig, type ReaderOptions } from './options/reader-options.js';
export { formatTableName, tableLabel, tableNameOf, type QualifiedTable } from './options/table-name.js';
export { TablePattern } from './options/table-pattern.js';
export { combinePruning, type PrunedTable } from './prune/combined-pruning.js';
export { ageSource, leastUlid, leastUuid } from './prune/row-age.js';
export { deleteRows, refusalOf, type Refusal, type RowDeletion } from './prune/row-deletion.js';
export { findErasure, type ErasableTable, type RowVersions, type VersionedRow } from './prune/row-erasure.js';
export { SqlPruner, type PrunableRows, type PrunableTable, type ScannedRow } from './prune/sql-pruner.js';
export { IdSet, type Ids } from './snapshot/id-set.js';
export {
  readSnapshotTable,
  snapshotTable,
  type SnapshotQueries,
  type SnapshotTableRequest,
} from './snapshot/read-table.js';
export { SnapshotOrder } from './snapshot/snapshot-order.js';
export {
  parseSnapshotPosition,
  SNAPSHOT_START,
  snapshotPosition,
  unreadTables,
  type SnapshotPosition,
} from './snapshot/snapshot-position.js';
export { SnapshotSort, type SortColumn } from './snapshot/snapshot-sort.js';
export { HighestIds } from './stream/highest-ids.js';
export { asOperation } from './stream/operation.js';
export { sourceOnDemand } from './stream/on-demand.js';
export { parsingOnce } from './stream/parsing-once.js';
export { Pending, PENDING_LIMITS, visibilityDelay } from './stream/pending.js';
export { withReadOptions } from './stream/read-options.js';
export { Reconnector, START_OVER_DELAY, StartOverError } from './stream/retries.js';
export { CombinedSession } from './table/combined-session.js';
export {
  isCreationTime,
  knownOrder,
  NO_ORDER,
  NOT_A_TIME,
  type KnownOrder,
  type OrderCandidate,
} from './table/known-order.js';
export {
  boundaryOf,
  FIRST_INSERT,
  orderedRows,
  rowDates,
  sortTerm,
  tableSize,
  tableStamp,
  type OrderedTable,
} from './table/order-columns.js';
export {
  SqlOutboxReader,
  type ConnectedOutbox,
  type KeepsRow,
  type OutboxSession,
} from './table/sql-outbox-reader.js';
export { PageMeter } from './table/page-meter.js';
export { leaseRenewal, scanLease } from './table/scan-lease.js';
export { untilVisible, type Waiter } from './stream/until-visible.js';
export { commonSettings } from './options/source-settings.js';
export { openTransaction, TransactionWait, type AwaitedTransaction } from './stream/open-transaction.js';
