import { answerOf, pass, warn, type Check, type Verdict } from '@strandline/core';
import type { VacuumState } from '../catalog/statistics.js';
import { asOwner, type Owner } from '../catalog/owners.js';
import { changeSetting, type Service } from '../config/advice.js';
import type { PostgresFacts } from './facts.js';

/** Up to this many dead rows do not slow down any table. */
const HARMLESS_DEAD_ROWS = 10_000;

/** An outbox is a queue: as many rows are deleted as are inserted. */
export const VACUUM_CHECKS: readonly Check<PostgresFacts>[] = [
  {
    /** Autovacuum is on for the outbox, and dead rows do not outnumber live ones. */
    check: 'postgres-outbox-vacuum',
    why: 'Deleted rows stay in the table and its indexes until they are vacuumed. Without vacuum, an outbox grows large and slow.',
    judge: ({ vacuum, table: asked, service }: PostgresFacts): Verdict | null => {
      const state = answerOf(vacuum);
      const table = asked === null ? 'missing' : answerOf(asked);
      return state === null || table === 'missing' ? null : vacuumVerdict(state, table.owner, service);
    },
  },
];

function vacuumVerdict(
  { table, live, dead, vacuumedAt, off, scaleFactor }: VacuumState,
  owner: Owner,
  service: Service | null,
): Verdict {
  const bloated = dead > HARMLESS_DEAD_ROWS && dead > live;
  const vacuumed = vacuumedAt === null ? 'never vacuumed' : `last vacuumed ${vacuumedAt}`;
  const found =
    `${table}: ${String(dead)} dead rows, ${String(live)} live rows, ${vacuumed}` +
    (off === null ? `, scale factor ${String(scaleFactor)}` : `; autovacuum is off for the ${off}`);
  if (off === 'server') return warn(found, changeSetting(service, 'autovacuum', 'on'));
  if (off === 'table') return warn(found, asOwner(`alter table ${table} reset (autovacuum_enabled);`, owner));
  return bloated ? warn(found, asOwner(vacuumMoreOften(table), owner)) : pass(found);
}

/** An outbox keeps emptying and refilling, so a fixed threshold suits it better than a scale factor. */
function vacuumMoreOften(table: string): string {
  return (
    `alter table ${table} set (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000, ` +
    `autovacuum_vacuum_cost_delay = 0); vacuum ${table};`
  );
}
