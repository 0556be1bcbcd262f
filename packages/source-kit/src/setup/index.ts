export {
  type Start,
  type MappedField,
  type Mapping,
  type Choice,
  checkSnapshotFilter,
  nameInUse,
  tableFieldsOf,
  tablesOf,
  wildcardsOf,
  DEAD_LETTER_SCHEMA,
} from './choice.js';
export {
  type ConnectionTarget,
  type Database,
  type Script,
  type StorePlace,
  areEmpty,
  QUERY_TIMEOUT,
  STATEMENT_TIMEOUT,
  tableMatcher,
} from './database.js';
export { SetupError, connectionFailure } from './errors.js';
export {
  type ServerKind,
  type ColumnFacts,
  type Kind,
  type SampleRow,
  type TableFacts,
  type TableName,
  type Survey,
  isBinary,
  kindOf,
  MAX_INSPECTED_TABLES,
  MAX_TABLE_NAMES,
} from './facts.js';
export { SAMPLE_CELL_BYTES, sampleRows } from './sample.js';
export {
  PASSWORD,
  type Step,
  statement,
  instruction,
  optional,
  hasPassword,
  isBlocking,
  RESTART,
  RESTART_FOR_LIMITS,
  obstacleStep,
  PRUNE_WHY,
  runSteps,
  slowIndex,
} from './steps.js';
export {
  type OutboxAccess,
  COUNTER,
  counterStatements,
  createsOutbox,
  isStandardOutbox,
  OUTBOX_TABLE,
  outboxMigration,
  outboxTableSteps,
  UNKNOWN_USER,
  withAccess,
} from './standard-outbox.js';
export { OUTBOX_NAME_SCORE, nameScore, likeliest, plain } from './table-names.js';
export { ID_COLUMN_ADVICE, PARTIAL_ID_REMEDY, partialIdProblem, UNIQUE_ID_CAVEAT } from './composite-id.js';
