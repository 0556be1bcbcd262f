import { AS_ADMINISTRATOR } from './moved-or-copied.js';
import { advise, strandline, type Remedy } from './remedy.js';

/** The remedy for missing grants and tables, as after a restore or a move. A plain set-up discards nothing. */
export const RUN_SETUP: Remedy = advise`Run ${strandline('setup')}, ${AS_ADMINISTRATOR}.`;

/** The remedy for a feature that needs the history. A source with an outbox table lacks it only with a user's own SQL store. */
export const KEEP_HISTORY =
  "Use a SQL store that keeps a history, as Strandline's own does. For a source without an outbox table, also set history.payloads to true. Recording begins at the next start.";
