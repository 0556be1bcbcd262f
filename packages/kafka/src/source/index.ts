export { kafka } from './kafka.js';
export type { KafkaOptions, RecordOptions } from './config.js';
export { KafkaSourceError, type KafkaSourceErrorCode } from './errors.js';
