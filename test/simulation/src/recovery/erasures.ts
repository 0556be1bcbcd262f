import { UNKNOWN_KEY } from '@strandline/delivery';
import type { HistoryEntry, OutboxEvent, RowErasure } from '@strandline/core';
import type { EraseReport } from '@strandline/pipeline';
import { allowFor, exempt } from '../exemptions.js';
import { Client } from './client.js';
import type { Row } from './database.js';
import { eventOf, isDamaged, rowNumberOf } from './events.js';
import { nameOf, NEIGHBOUR, PIPELINE } from './oracle.js';
import { COMMAND_TIMEOUT, type Process } from './process.js';
import type { EraseCommand } from './scenario.js';
import type { Outcome, World } from './world.js';

/** Attempts of an operator whose command was killed, refused or has failed, and the milliseconds between them. */
const ATTEMPTS = 3;
const RETRY_DELAY = 300;

/**
 * Runs `erase`, and judges it by the rows alone. A row is given up once the operator has confirmed a list with it, and need not be
 * delivered from then on. It is erased once the command has succeeded, and must then never reach a handler or a store again.
 */
export class Erasures {
  readonly #world: World;
  readonly #givenUp = new Set<Row>();
  /** The rows that a command has reported as erased, or has deleted, and those of them for which the SQL store has gone back since. */
  readonly #erased = new Set<Row>();
  /** The erased rows whose dead letter has no key, and which the report names as remaining. */
  readonly #namedAsKeyless = new Set<Row>();
  readonly #marked = new Set<Row>();
  readonly #undone = new Set<Row>();
  /** The rows for which a command has only printed a statement. */
  readonly #leftInTable = new Set<Row>();
  #command: EraseCommand | null = null;
  /** What the latest statement deletes. */
  #statement: readonly Row[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  async run(command: EraseCommand): Promise<void> {
    const world = this.#world;
    this.#command = command;
    for (let attempt = 1; attempt <= ATTEMPTS; attempt += 1) {
      const outcome = await this.#attempt(
        command.key,
        (attempt === 1 ? command.killAfter : null) ?? COMMAND_TIMEOUT,
      );
      if (outcome.kind === 'done') break;
      await world.sleep(RETRY_DELAY);
    }
    const rows = this.#statement;
    this.#statement = [];
    if (typeof command.deletion === 'number')
      world.clock.after(command.deletion, () => {
        this.#delete(rows);
      });
  }

  /** The source's part. The rows are objects, so one that takes an id later is never among them. */
  rowsOf(isWanted: (row: OutboxEvent) => boolean, process: Process): RowErasure {
    const { database, clock, scenario, healedBelow, reformattedBelow } = this.#world;
    const transaction = { id: '0', ordinal: 0, commitTime: new Date(clock.wall).toISOString() };
    const rows = [...database.contents.table.values()].filter((row) =>
      isWanted(
        eventOf(
          row,
          scenario.setup,
          row.n < healedBelow,
          { id: row.id, position: '', transaction },
          row.n < reformattedBelow,
        ),
      ),
    );
    const among = (chosen: readonly string[]): Row[] => rows.filter(({ id }) => chosen.includes(id));
    return {
      committedBy: Math.floor(clock.wall),
      sharedId: null,
      hasRowsWithoutId: false,
      copies: new Map(),
      removeCopies: () => Promise.resolve([]),
      remove: (chosen) =>
        process.call({ code: 'SIMULATED_SOURCE', failing: () => 0 }, () => {
          if (this.#command?.deletion === 'granted') this.#delete(among(chosen));
        }),
      statements: (chosen) => (this.#statement = among(chosen)).map(nameOf),
    };
  }

  /** A handler of any pipeline or replay is given the row. */
  delivering(row: Row, hasHistory: boolean): void {
    if (!this.#erased.has(row) || this.#isExcused(row) || exempt('erasedWithoutHistory', !hasHistory)) return;
    this.#world.oracle.broken('an erased event is delivered', nameOf(row));
  }

  checkStores(): void {
    const { store, rows, oracle, wasHistoryOff } = this.#world;
    for (const pipeline of [PIPELINE, NEIGHBOUR]) {
      const contents = store.history.all(pipeline).flatMap(({ content }) => content ?? []);
      const letters = store.letters.all(pipeline).map(({ event }) => event);
      const isNamed = (event: (typeof letters)[number]): boolean => {
        const row = rows[rowNumberOf(event)];
        return exempt(
          'erasedWithoutKey',
          event.key === UNKNOWN_KEY && row !== undefined && this.#namedAsKeyless.has(row),
        );
      };
      for (const content of [...contents, ...letters.filter((event) => !isNamed(event))]) {
        const row = rows[rowNumberOf(content)];
        if (row === undefined || !this.#erased.has(row) || this.#isExcused(row)) continue;
        if (!exempt('erasedWithoutHistory', wasHistoryOff))
          oracle.broken('an erased event is stored', `${pipeline} has ${nameOf(row)}`);
      }
    }
  }

  /** Whether the absence of the row must not count as a loss. */
  isMarked(row: Row): boolean {
    return this.#marked.has(row) && !allowFor('undoneErasure', this.#undone.has(row));
  }

  /** The erased rows that were left in the table and reformatted, so that they count as new. */
  get changed(): readonly Row[] {
    return [...this.#leftInTable].filter(({ n }) => n < this.#world.reformattedBelow);
  }

  /** The absence of its row then shows no deletions. */
  mayHaveMarked({ id, key }: HistoryEntry): boolean {
    const isOwn = (row: Row): boolean =>
      row.key === key || row.fate === 'keyless' || key.startsWith('erased:');
    return [...this.#givenUp].some((row) => row.id === id && isOwn(row));
  }

  /** Whether a repair may be refused: a deletion has lost its marks, or no recorded row is left to show that the outbox keeps its rows. */
  mayLookLikeLoss(): boolean {
    const { effects } = this.#world;
    if (this.#givenUp.size === 0) return false;
    return this.#undone.size > 0 || this.#wasAllErased || effects.every(({ row }) => this.#givenUp.has(row));
  }

  #wasAllErased = false;

  /** Returns what a restore of the SQL store to this moment does. */
  backUp(): () => void {
    const complete = new Set(this.#erased);
    return () => {
      for (const row of this.#givenUp) if (!complete.has(row)) this.#undone.add(row);
    };
  }

  async #attempt(key: string, timeout: number): Promise<Outcome<EraseReport>> {
    const world = this.#world;
    const { oracle, faults, rows, healedBelow } = world;
    const { rewinds } = faults;
    let before = rows.filter((row) => row.key === key && world.isInTable(row));
    const known = rows.length;
    let listed: readonly Row[] = [];
    const plan = { isConfirmed: false };
    const review = ({ ids, prunedKeys }: EraseReport): void => {
      plan.isConfirmed = true;
      // A row that was deleted while the list was made need not be on it.
      before = before.filter((row) => world.isInTable(row));
      listed = rows.filter((row) => row.key === key && ids.includes(row.id));
      for (const row of listed) this.#givenUp.add(row);
      oracle.givenUp(listed);
      // The plan names the key for its handled events of which nothing is left.
      const handled = prunedKeys.includes(key) ? oracle.effectsOf(key).map(({ row }) => row) : [];
      oracle.givenUp(handled.filter((row) => !world.isInTable(row) && !world.isRecorded(row)));
      this.#wasAllErased ||= !world.store.history.all(PIPELINE).some((entry) => !this.mayHaveMarked(entry));
    };
    // Replays wait for its deletion as for one of pruning.
    world.isPruning = true;
    const outcome = await world.runIn(new Client(world, 'erase'), timeout, (pipeline) =>
      pipeline.erase({ key, review }),
    );
    world.isPruning = false;
    if (outcome.kind !== 'done') {
      if (plan.isConfirmed) world.pruneFailedAt = world.clock.now;
      return outcome;
    }
    // The list names ids, and an earlier or later row of the key can have had one of them.
    const isNamed = (row: Row): boolean =>
      before.includes(row) || (row.n < known && world.isRecorded(row) && faults.rewinds === rewinds);
    const hasNoKey = (row: Row): boolean =>
      row.fate === 'keyless' && !(before.includes(row) && row.n < healedBelow);
    const certain = listed.filter((row) => isNamed(row) && !allowFor('erasedWithoutKey', hasNoKey(row)));
    for (const row of certain) this.#erased.add(row);
    if (outcome.value.remains.some(({ problem }) => problem.includes('without a key')))
      for (const row of certain) if (row.fate === 'keyless') this.#namedAsKeyless.add(row);
    for (const row of listed) this.#marked.add(row);
    for (const row of listed) if (world.isInTable(row)) this.#leftInTable.add(row);
    world.seen.erased += certain.length;
    const left = before.find(
      (row) => !listed.includes(row) && world.isInTable(row) && row.fate !== 'keyless',
    );
    if (left !== undefined && faults.rewinds === rewinds)
      oracle.broken('an erasure leaves out a row of its key', nameOf(left));
    this.checkStores();
    const isComplete = outcome.value.keys.length > 0 && outcome.value.remains.length === 0;
    if (isComplete && faults.rewinds === rewinds) this.#checkKeyIsGone(key, known);
    return outcome;
  }

  /** @param known the number of rows when the command began. A later one may have been recorded since its last look. */
  #checkKeyIsGone(key: string, known: number): void {
    const { store, rows, oracle } = this.#world;
    if (rows.slice(known).some((row) => row.key === key)) return;
    for (const pipeline of [PIPELINE, NEIGHBOUR]) {
      const records = [
        ...store.history.all(pipeline),
        ...store.letters.all(pipeline).map(({ event }) => event),
      ];
      const found = records.find((record) => record.key === key);
      if (found !== undefined)
        oracle.broken('a complete erasure leaves its key', `${pipeline} has it with the id ${found.id}`);
    }
  }

  #delete(rows: readonly Row[]): void {
    const world = this.#world;
    for (const row of rows.filter((one) => world.isInTable(one))) {
      if (!this.#givenUp.has(row))
        world.oracle.broken('an erasure deletes a row that it has not listed', nameOf(row));
      world.say(() => `${nameOf(row)} is deleted`);
      this.#marked.add(row);
      world.database.contents.table.delete(row.id);
    }
  }

  #isExcused(row: Row): boolean {
    const world = this.#world;
    const isChanged =
      row.n < world.reformattedBelow ||
      world.wereTextsRestored ||
      (isDamaged(row) && row.n < world.healedBelow);
    return (
      exempt('undoneErasure', this.#undone.has(row) || world.faults.undeleted.has(row)) ||
      exempt('changedErasedRow', isChanged && this.#leftInTable.has(row))
    );
  }
}
