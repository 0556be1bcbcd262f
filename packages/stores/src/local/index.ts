export { OffsetsError } from '../offsets-error.js';
export { fileOffsets } from './file-offsets.js';
export { memoryOffsets } from './memory-offsets.js';
