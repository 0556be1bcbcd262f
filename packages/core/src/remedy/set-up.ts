import { AS_ADMINISTRATOR } from './moved-or-copied.js';
import { advise, strandline, type Remedy } from './remedy.js';

/** The remedy for missing grants and tables, as after a restore or a move. A plain set-up discards nothing. */
export const RUN_SETUP: Remedy = advise`Run ${strandline('setup')}, ${AS_ADMINISTRATOR}.`;
