import type { ReplaySummary } from '@strandline/pipeline';
import type { Row } from '../recovery/database.js';
import { PIPELINE } from '../recovery/oracle.js';
import { KEYS } from '../recovery/scenario.js';
import type { World } from '../recovery/world.js';
import { define, type Application } from './application.js';
import type { Step } from './scenario.js';

/** Milliseconds. */
const COMMAND_TIMEOUT = 60_000;
const ATTEMPTS = 40;

export interface Bookmark {
  readonly name: string;
  /** The number of rows before it. */
  readonly rows: number;
}

type Seen = Record<'rebuilt' | 'replayed' | 'incomplete' | 'resumed', number>;

/** An operator who replays or rebuilds several keys, one command at a time and always under the default name. */
export class KeyReplays {
  readonly #world: World;
  readonly #application: Application;
  readonly #seen: Seen;
  readonly #mend: () => Promise<void>;
  /** The requests that were given up since one last completed. The progress of one may still be saved. */
  readonly #givenUp = new Set<string>();

  /** @param mend mends the handler, and deals with the dead letters */
  constructor(world: World, application: Application, seen: Seen, mend: () => Promise<void>) {
    this.#world = world;
    this.#application = application;
    this.#seen = seen;
    this.#mend = mend;
  }

  /** Runs the command until it completes. */
  async run(
    { rebuilds, killAfter }: Extract<Step, { kind: 'replay keys' }>,
    bookmark: Bookmark | null,
  ): Promise<void> {
    const world = this.#world;
    const { projection } = this.#application;
    const selection = bookmark === null ? { keys: KEYS } : { keysChangedSince: { bookmark: bookmark.name } };
    const rows = [...world.rows];
    const wanted = new Set(rows.slice(bookmark?.rows ?? 0).map(({ key }) => key));
    const request = JSON.stringify({ rebuilds, ...selection });
    const copies: Row[] = [];
    let clearedBefore = projection.cleared.length;
    for (let attempt = 0, restart = false; attempt < ATTEMPTS; attempt += 1) {
      const outcome = await world.runIn(
        define(world, 'replay', { ...this.#application, ...(!rebuilds && { copies }) }),
        (attempt === 0 ? killAfter : null) ?? COMMAND_TIMEOUT,
        async (pipeline) => {
          const options = { restart, ...selection };
          const replay = { ...options, from: 'earliest', handler: 'copy' } as const;
          return (await (rebuilds ? pipeline.rebuild(options) : pipeline.replay(replay))).finished;
        },
      );
      if (outcome.kind === 'done') {
        this.#givenUp.clear();
        this.#seen.resumed += Number(attempt > 0);
        if (rebuilds) this.#judgeRebuild(outcome.value, wanted, projection.cleared.slice(clearedBefore));
        else this.#judgeReplay(outcome.value, wanted, rows, copies);
        return;
      }
      if (outcome.kind === 'killed') {
        // It had finished, and removed its offset. The next attempt is then a new run, which answers only for its own hooks.
        if (world.offsets.saved(`${PIPELINE}-replay`) === undefined)
          clearedBefore = projection.cleared.length;
        continue;
      }
      if (outcome.code === 'REPLAY_INCOMPLETE' && world.scenario.setup.expires) {
        this.#givenUp.add(request);
        return;
      }
      const followsOther = [...this.#givenUp].some((other) => other !== request);
      if (outcome.code === 'REPLAY_UNFINISHED' && followsOther && !restart) {
        restart = true;
        continue;
      }
      if (outcome.code !== 'REPLAY_FAILED') world.oracle.broken('a replay of keys fails', outcome.message);
      await this.#mend();
      await world.sleep(300);
    }
    world.oracle.broken('a replay of keys does not finish', 'after many attempts');
  }

  /** The table has every row, so no key is incomplete. The projection checks the events. */
  #judgeRebuild(summary: ReplaySummary, wanted: ReadonlySet<string>, cleared: readonly string[]): void {
    const { oracle } = this.#world;
    for (const key of wanted) {
      if (isListed(summary, key)) oracle.broken('a complete key is listed as incomplete', `key ${key}`);
      if (!cleared.includes(key)) oracle.broken('a key is left out', `key ${key}`);
      this.#seen.rebuilt += 1;
    }
  }

  /** A key that was interrupted begins again, so only the first copy of each row counts. */
  #judgeReplay(
    summary: ReplaySummary,
    wanted: ReadonlySet<string>,
    rows: readonly Row[],
    copies: readonly Row[],
  ): void {
    const { oracle, scenario } = this.#world;
    for (const key of wanted) {
      if (isListed(summary, key)) {
        if (!scenario.setup.expires) oracle.broken('a complete key is listed as incomplete', `key ${key}`);
        this.#seen.incomplete += 1;
        continue;
      }
      const given = [...new Set(copies.filter((row) => row.key === key))];
      const due = rows.filter((row) => row.key === key && row.fate !== 'poison');
      if (due.some((row, index) => given[index] !== row))
        oracle.broken('a replay of keys has a gap or a swap', `key ${key}`);
      this.#seen.replayed += 1;
    }
  }
}

function isListed({ incompleteKeys = [] }: ReplaySummary, key: string): boolean {
  return incompleteKeys.some((one) => one.key === key);
}
