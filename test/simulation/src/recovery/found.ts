import { deletedRows } from './found/deleted-rows.js';
import { erasures } from './found/erasures.js';
import { failovers } from './found/failovers.js';
import { horizons } from './found/horizons.js';
import { limits } from './found/limits.js';
import { moves } from './found/moves.js';
import { parkedKeys } from './found/parked-keys.js';
import { pruning } from './found/pruning.js';
import { reformatted } from './found/reformatted.js';
import { repairs } from './found/repairs.js';
import { replays } from './found/replays.js';
import { reusedIds } from './found/reused-ids.js';
import type { Found } from './found/notation.js';

/** Minimized schedules that have failed before, or that few seeds reach. They stay the same when the drawing changes. */
export const found: readonly Found[] = [
  ...repairs,
  ...failovers,
  ...moves,
  ...deletedRows,
  ...reusedIds,
  ...parkedKeys,
  ...pruning,
  ...replays,
  ...reformatted,
  ...horizons,
  ...erasures,
  ...limits,
];
