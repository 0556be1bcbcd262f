import type { Logger } from '../logger.js';
import type { OffsetSeed } from '../offsets/offset.js';

export interface IdentityRequest {
  readonly pipeline: string;
  readonly saved: OffsetSeed;
  /** False when the server is unreachable: only the names in the source's options are compared then. */
  readonly connect: boolean;
  readonly signal: AbortSignal;
  readonly log: Logger;
}

/** Why a saved offset does not belong to a source. */
export interface IdentityMismatch {
  /** Such as `database shop, not staging`. */
  readonly differences: readonly string[];
  /** Whether an upgrade, a restore or a rename could have turned the one source into the other. */
  readonly mayHaveMoved: boolean;
}
