export { shellWord, type Program } from './command-text.js';
export {
  amendInvocation,
  currentInvocation,
  forPipeline,
  makePasteable,
  pasteable,
  setInvocation,
  type Invocation,
} from './invocation.js';
export {
  advise,
  givingUp,
  joined,
  question,
  remedyOf,
  strandline,
  warning,
  type Remedy,
  type RemedyCommand,
  type RemedyLike,
} from './remedy.js';
export {
  AS_ADMINISTRATOR,
  asAnswer,
  COPY,
  MOVED_HERE,
  movedOrCopied,
  droppedOrCopied,
  resetting,
} from './moved-or-copied.js';
export { printable, printableOutput } from './printable.js';
export { rememberVariable, variableWith } from './variables.js';
export { KEEP_HISTORY, RUN_SETUP } from './set-up.js';
export { asSentence, gapRemedy, gapWaysOf, REPAIR_STEPS, type GapWays } from './gap-remedy.js';
