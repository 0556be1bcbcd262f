export { OffsetsError } from '../offsets-error.js';
export type { RedisOffsetsOptions } from './options.js';
export { redisOffsets } from './redis-offsets.js';
