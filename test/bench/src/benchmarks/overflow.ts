import type { Findings } from '../report/figure.js';
import { grouped } from '../report/format.js';
import { measureCase, type Case } from './isolation.js';
import type { Stage } from './stage.js';

/** Times the rows of a backlog: 5,000,000 by default, of which the stuck key has 50,000. */
const SCALE = 25;

const STUCK: Case = {
  name: 'overflow',
  title: 'one key of 100 is stuck',
  trouble: 'stuck',
  keys: 100,
  troubled: 1,
  goal: 'overflowingKey',
};

/** A stuck key with more events than the window holds, on default settings. */
export async function overflow(stage: Stage): Promise<Findings> {
  const rows = SCALE * stage.rows;
  return {
    benchmark: 'overflow',
    about: `${stage.database.label}, ${grouped(rows)} rows; the speed of the other keys while one with 1 % of the rows is stuck; offsets: ${stage.offsets.kind}`,
    figures: await measureCase(stage, STUCK, rows, stage.rounds),
  };
}
