export { deadLetters, impliedStore } from './create.js';
export { LettersError, type LettersErrorCode } from './database/errors.js';
export type { DeadLettersOptions } from './database/options.js';
