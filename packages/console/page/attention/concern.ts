import type { StrandAnswer } from '@strandline/admin';

/** How bad it is: nothing goes on, the destination is down, a key or the log stands, somebody has ordered it or it heals by itself. */
export type Severity = 'down' | 'outage' | 'stands' | 'notice';

/** Something that wants somebody to look. */
export interface Concern {
  readonly severity: Severity;
  /** Of the key that it is about; null when it is about the pipeline. */
  readonly strand: StrandAnswer | null;
  /** A key of which nothing is live, such as a parked one. */
  readonly key: string | null;
  /** What is the matter, since when. */
  readonly what: string;
  /** The error behind it. */
  readonly why: string | null;
  /** What waits for it. */
  readonly holdsUp: string | null;
  /** Where more is to be seen. */
  readonly leadsTo: 'key' | 'oldest' | 'failing' | 'held' | 'letters' | 'health' | 'none';
  /** How many keys it stands for, where it is about several. */
  readonly keys?: number;
}
