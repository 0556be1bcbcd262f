export { Asking, QUESTION_LIMIT, unlessUnasked, type Explain } from './asking.js';
export { isDocument, isJsonDocument, openDocument, scalarText, utf8Text } from './document.js';
export { dryStart, DryRunEnd, endDryRun, type StartOutcome, type StartRequest } from './dry-start.js';
export { isPhpSerialized } from './php-serialized.js';
export { ColumnReader, uuidDigits, type FieldReader, type FieldValue } from './field-reader.js';
export { HighestIds, type HighestId } from './highest-ids.js';
export { IdSet, type Ids } from './id-set.js';
export { leastUlid, leastUuid } from './id-times.js';
export { orderProblem, type SortedRow } from './order-problem.js';
export { insertionOrder, NOT_A_TIME, type OrderCandidate } from './insertion-order.js';
export { formatJsonPath, parseJsonPath, type JsonPath } from './json-path.js';
export { tableKeyMapping } from './key-mapping.js';
export { sourceOnDemand } from './on-demand.js';
export {
  describeField,
  eitherSchema,
  jsonPathSchema,
  type ColumnField,
  type Field,
  type OutboxField,
} from './outbox-field.js';
export {
  hasIdPath,
  keyFields,
  outboxSchema,
  type OutboxKey,
  type OutboxLimits,
  type OutboxRow,
  type OutboxTable,
  type OutboxTableOptions,
} from './outbox-options.js';
export { Pending, type PendingLimits, type PendingOptions } from './pending.js';
export { PRESETS, type OutboxPreset, type Preset } from './presets.js';
export { readerFields, type ReaderConfig, type ReaderOptions } from './reader-options.js';
export { SqlPruner, type PrunableRows, type PrunableTable, type ScannedRow } from './sql-pruner.js';
export { SqlOutboxReader, type OutboxSession } from './sql-outbox-reader.js';
export { filteredOut, snapshotFilter } from './snapshot-filter.js';
export { SnapshotOrder } from './snapshot-order.js';
export {
  parseSnapshotPosition,
  SNAPSHOT_START,
  snapshotPosition,
  type SnapshotPosition,
} from './snapshot-position.js';
export { computeKey, NULL_KEY, rowFault, type RowFault } from './row-fault.js';
export { fieldFault, fieldText, joinKey, RowFields } from './row-fields.js';
export { withReadOptions } from './read-options.js';
export {
  formatTableName,
  parseTableName,
  tableLabel,
  tableNameOf,
  tableNameSchema,
  type QualifiedTable,
  type TableName,
} from './table-name.js';
export { TablePattern } from './table-pattern.js';
export { combinePruning, type PrunedTable } from './combined-pruning.js';
export { CombinedSession, type TablesByPrefix } from './combined-session.js';
export { isRenumbered } from '@strandline/core';
export { movedTable, OutboxSet, savedPatterns, type OutboxEntry } from './outbox-set.js';
export {
  anyKeyMapping,
  mappingsOf,
  outboxesSchema,
  tableKeyMappings,
  type OutboxesOptions,
} from './outboxes-options.js';
export { rowPosition, rowValues, unreadTables } from './snapshot-tables.js';
export { listTables, logTableChanges } from './table-changes.js';
