export { deadLetters, impliedStore } from './create.js';
export { LettersError } from './database/errors.js';
export type { DeadLettersOptions } from './database/options.js';
