export {
  PIPELINE_NAME,
  pipelineNameOf,
  type Choice,
  type Mapping,
  type OffsetsChoice,
  type Start,
} from './choice.js';
export { configText, type ConfigRequest } from './config-text.js';
export { tableMatcher, type Database } from './database.js';
export { shellText, valueIn, withIgnored, withVariables, type Variable } from './env-text.js';
export { SetupError, setupError, type SetupErrorCode } from './errors.js';
export type { ColumnFacts, Flavour, Survey, TableFacts, TableName } from './facts.js';
export {
  isKeySure,
  isPayloadSure,
  isTableSure,
  outboxesAmong,
  readAsOutbox,
  surest,
  type Candidate,
} from './guess/guess.js';
export { fieldLabel, fieldOf, parseField, type MappedField } from './field.js';
export { keyHint, keyLabel, type KeyChoice, type KeyGuess } from './guess/key.js';
export { payloadMapping } from './guess/payload-format.js';
export { previewOf, sampleValues, type Preview } from './preview.js';
export { withSamples } from './sample.js';
export { tableText } from './table-text.js';
export { chooseOnGap, type GapChoice } from './guess/on-gap.js';
export { openDatabase } from './open-database.js';
export { OUTBOX_MAPPING, outboxTableIn } from './outbox-table.js';
export { newPassword, newWebhookSecret } from './password.js';
export { guessSnapshotOrder } from './guess/snapshot-order.js';
export { loginOf, placeOf, shownUrl, urlOf, type ConnectionTarget } from './place.js';
export { hasPassword, PASSWORD, type Step } from './steps.js';
