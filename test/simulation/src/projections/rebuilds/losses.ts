import type { Row } from '../../recovery/database.js';
import { PIPELINE } from '../../recovery/oracle.js';
import { pointOf } from '../../recovery/positions.js';
import { COMMAND_TIMEOUT } from '../../recovery/process.js';
import type { Scheduled } from '../../recovery/scenario.js';
import type { Supervisor } from '../supervisor.js';
import type { LogFault } from './scenario.js';
import type { RebuildWorld } from './world.js';

/** Milliseconds between the operator's looks at the pipeline. */
const WATCH_INTERVAL = 1_000;

/** The lost logs of a schedule, and the operator who repairs the pipeline when it stops with such an error. */
export class Losses {
  /** The rows whose commit a failover has lost. */
  readonly rows = new Set<Row>();
  /** The dead letters after the saved offset's watermark at the time of a fault. */
  readonly parkedUnsaved = new Set<Row>();
  count = 0;
  /** A failover has left the outbox without a row. */
  hasEmptiedTable = false;
  readonly #stage: RebuildWorld;

  constructor(stage: RebuildWorld) {
    this.#stage = stage;
  }

  schedule(fault: Scheduled<LogFault>, owner: Supervisor): void {
    const { clock, world } = this.#stage;
    if (fault.down > 0)
      clock.after(fault.at - fault.down, () => {
        owner.crash(fault.down);
      });
    clock.after(fault.at - fault.lag, () => {
      const strike = this.#prepare(fault);
      const { incarnation } = world.database;
      const ifSameServer = (): void => {
        if (world.database.incarnation !== incarnation) return;
        world.say(() => `FAULT ${JSON.stringify(fault)}`);
        this.count += 1;
        const saved = pointOf(world.offsets.saved(PIPELINE)?.watermark ?? '0/0');
        for (const row of world.rows)
          if (row.point > saved && world.letterOf(row) !== null) this.parkedUnsaved.add(row);
        strike();
      };
      if (fault.lag === 0) ifSameServer();
      else clock.after(fault.lag, ifSameServer);
    });
  }

  /** The error of a stopped pipeline advises `verify --repair` or `--accept-reused`, and then a start. */
  async watch(owner: Supervisor): Promise<never> {
    const { world, application, seen } = this.#stage;
    const review = (): void => undefined;
    for (;;) {
      await world.sleep(WATCH_INTERVAL);
      if (owner.failure === null || this.count === 0) continue;
      if (owner.failure === 'HISTORY_IDS_REUSED') {
        if (!this.hasReusedIds) this.#stage.broken('the pipeline stops', owner.failure);
        await world.runIn(application.define('verify'), COMMAND_TIMEOUT, (pipeline) =>
          pipeline.verify({ acceptReused: 'new' }),
        );
        owner.resume();
        continue;
      }
      const outcome = await world.runIn(application.define('repair'), COMMAND_TIMEOUT, (pipeline) =>
        pipeline.repair({ review }),
      );
      // The repair runs the pipeline, whose next start asks the same.
      if (outcome.kind === 'failed' && outcome.code === 'HISTORY_IDS_REUSED') owner.resume();
      if (outcome.kind !== 'done') continue;
      seen.repairs += 1;
      owner.resume();
    }
  }

  /** A new row has taken the id of a lost commit. */
  get hasReusedIds(): boolean {
    const { world } = this.#stage;
    return world.rows.some((row) => world.hasOldId(row));
  }

  #prepare({ kind }: LogFault): () => void {
    const { world } = this.#stage;
    const { database } = world;
    const [standby, { end }] = [database.standby(), database];
    return () => {
      if (kind === 'purge log') database.purge(end);
      if (kind.startsWith('failover')) {
        // The standby has every deletion. One that it lacked would bring back rows, which is not about rebuilds.
        for (const [id, row] of standby.table) if (!world.isInTable(row)) standby.table.delete(id);
        for (const row of database.promote(standby)) this.rows.add(row);
        this.hasEmptiedTable ||= !world.rows.some((row) => world.isInTable(row));
        world.lostEnds += 1;
        if (world.scenario.setup.sharedStore) world.store.backUp()();
      }
      if (kind === 'lose log' || kind === 'failover without log') database.loseLog();
    };
  }
}
