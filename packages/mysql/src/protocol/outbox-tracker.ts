import { advise, strandline, type LogDoubt, type OnDoubt } from '@strandline/core';
import { tableLabel } from '@strandline/source-kit';
import type { MatchedTables } from '../catalog/outboxes.js';
import { mentionsAny } from '../catalog/outbox-writers.js';
import { PRUNED_PREFIX } from '../catalog/own-database.js';
import type { QualifiedName } from '../catalog/sql-tokens.js';
import { effectsOf, sourceOf, type Effect, type Write } from '../catalog/statement-effects.js';
import { sameName, type TableFacts } from '../catalog/table.js';
import type { Flavour } from '../position/gtids.js';
import { changedByStatement, replacedByView, SEE_PROGRAMS, type Gap } from './log-errors.js';
import type { Warn } from './warn.js';

/** A statement in the log other than transaction control. */
export interface LoggedStatement {
  readonly query: string;
  /** Its default database. */
  readonly schema: string;
  /** MySQL lists the databases that the statement and its triggers used here, each followed by a zero byte. */
  readonly statusVars: string;
  /** The statement or one of its triggers generated an auto-increment value. */
  readonly generatedId: boolean;
  /** Identifies its transaction for every reader. */
  readonly place: string;
}

type Rename = Extract<Effect, { readonly kind: 'rename' }>;

interface Outbox extends Pick<
  TableFacts,
  'schema' | 'name' | 'label' | 'writers' | 'ignoresCase' | 'autoIncrement' | 'hasStandardCounter'
> {
  /** Replaces the name, for the tables of `outboxes`. They are not followed through a rename. */
  readonly matched?: Pick<MatchedTables, 'has' | 'hasSchema'>;
}

/**
 * Follows the outbox through the statements of one dump. The outbox is the table with the configured name. When that
 * table is renamed it remains the outbox until another table takes the name, as in an online schema change.
 */
export class OutboxTracker {
  readonly #table: Outbox;
  readonly #flavour: Flavour;
  readonly #warn: Warn;
  #renamedTo: QualifiedName | null = null;
  /** A view has the configured name. */
  #behindView = false;
  /** The table that was created last, until anything may have written to it. */
  #empty: QualifiedName | null = null;

  constructor(table: Outbox, flavour: Flavour, warn: Warn) {
    this.#table = table;
    this.#flavour = flavour;
    this.#warn = warn;
  }

  get renamed(): boolean {
    return this.#renamedTo !== null;
  }

  isOutbox(name: QualifiedName): boolean {
    return this.#isConfigured(name) || this.#isRenamed(name);
  }

  /** The log has changes of this table's rows. */
  written(name: QualifiedName): void {
    if (this.#isEmpty(name)) this.#empty = null;
  }

  /** Returns the gap that the statement may leave in the stream, if any. */
  apply(statement: LoggedStatement, onDoubt: OnDoubt): Gap | null {
    const wasRenamed = this.renamed;
    let gap: Gap | null = null;
    const effects = effectsOf(statement.query, statement.schema);
    for (const effect of effects) {
      this.#table.writers.learn(effect, statement.query);
      const problem = this.#bringsRows(effect, statement);
      if (problem !== null) onDoubt(attached(problem, statement));
      if (effect.kind === 'rename' && this.#leavesPattern(effect, effects))
        onDoubt(renamedOut(effect, statement));
      this.#follow(effect);
      if (effect.kind === 'write') gap ??= this.#checkWrite(effect, statement, onDoubt);
      if (effect.kind === 'define' && effect.program === 'view')
        gap ??= this.#checkView(effect.target, statement);
    }
    if (this.#renamedTo !== null) this.#table.writers.alias(this.#renamedTo);
    if (this.#renamedTo !== null && !wasRenamed)
      this.#warn(
        `The outbox was renamed to ${this.#renamedTo.name}; following it until a table has its name again.`,
      );
    return gap;
  }

  /** Says how the effect may have put rows into the outbox that the log does not have as its inserts. */
  #bringsRows(effect: Effect, { query }: LoggedStatement): string | null {
    // Pruning exchanges a partition with an empty table of its own.
    if (effect.kind === 'attach' && this.isOutbox(effect.target) && !query.includes(PRUNED_PREFIX))
      return `A partition or tablespace of ${tableLabel(effect.target)} was replaced`;
    if (effect.kind !== 'rename' || !this.#isConfigured(effect.to) || this.isOutbox(effect.target))
      return null;
    // A binlog filter may have left out the writes to another database.
    if (this.#isEmpty(effect.target) && effect.target.schema === effect.to.schema) return null;
    return `The table ${tableLabel(effect.target)} was renamed to ${tableLabel(effect.to)}`;
  }

  /** An online schema change gives the name to another table in the same statement. */
  #leavesPattern({ target, to }: Rename, effects: readonly Effect[]): boolean {
    const { matched, ignoresCase } = this.#table;
    if (matched === undefined || !matched.has(target) || matched.has(to)) return false;
    return !effects.some((other) => other.kind === 'rename' && sameName(other.to, target, ignoresCase));
  }

  #follow(effect: Effect): void {
    if (effect.kind !== 'alter' && effect.kind !== 'rename') this.#empty = null;
    switch (effect.kind) {
      case 'rename':
        if (this.#isEmpty(effect.target)) this.#empty = null;
        this.#rename(effect.target, effect.to);
        return;
      case 'create':
        if (!effect.ifMissing) this.#empty = effect.target;
        if (this.#table.matched?.has(effect.target) === true) this.#table.writers.alias(effect.target);
        if (this.#isConfigured(effect.target) && !this.#behindView) this.#renamedTo = null;
        return;
      case 'drop':
        if (this.#isConfigured(effect.target)) this.#behindView = false;
        return;
      default:
    }
  }

  #rename(from: QualifiedName, to: QualifiedName): void {
    if (this.#table.matched !== undefined) return;
    if (this.#isConfigured(to)) this.#renamedTo = null;
    else if (this.#behindView && this.#isConfigured(from)) this.#behindView = false;
    else if (this.isOutbox(from)) this.#renamedTo = to;
  }

  #checkView(view: QualifiedName, { query, schema }: LoggedStatement): Gap | null {
    if (this.#table.matched !== undefined || !this.#isConfigured(view)) return null;
    this.#behindView = true;
    const isFollowed = this.#renamedTo !== null && mentionsAny(query, schema, [this.#renamedTo]);
    return isFollowed ? null : replacedByView(this.#table.label);
  }

  #checkWrite(write: Write, statement: LoggedStatement, onDoubt: OnDoubt): Gap | null {
    const { writers } = this.#table;
    const { verb, inserts, targets } = write;
    if (inserts && targets.some((target) => this.isOutbox(target))) return changedByStatement(verb, 'known');
    if (writers.reaches(write, statement.query, statement.schema)) return changedByStatement(verb, 'known');
    // System tables cannot have triggers, and a trigger on the outbox cannot insert into it.
    const others = targets.filter((target) => target.schema !== 'mysql' && !this.isOutbox(target));
    if (writers.complete || (targets.length > 0 && others.length === 0)) return null;
    // A function is logged only if it changed rows, and the call does not say where.
    if (others.length === 0) return changedByStatement(verb, 'hidden');
    const usesDatabase = others.some((one) => this.#isBeside(one)) || this.#mayUseDatabase(others, statement);
    if (usesDatabase === false) return null;
    if (this.#isSuspect(others, statement, usesDatabase)) return changedByStatement(verb, 'hidden');
    for (const target of others) {
      // Another application's database is accepted as a whole.
      const scope = this.#isBeside(target)
        ? `${target.schema}.${target.name}`
        : `the database ${target.schema}`;
      onDoubt({
        name: `statements on ${scope}`,
        problem: `The log has writes to ${scope} as statements. They show no sign of an outbox insert, but this user cannot see triggers, views and routines.`,
        remedy: `To have them checked, run: ${SEE_PROGRAMS}`,
      });
    }
    return null;
  }

  #isBeside({ schema }: QualifiedName): boolean {
    return this.#table.matched?.hasSchema(schema) ?? this.#isConfigured({ schema, name: this.#table.name });
  }

  /** Judges a statement by the log alone, for a user from whom the catalog hides triggers. */
  #isSuspect(
    targets: readonly QualifiedName[],
    statement: LoggedStatement,
    usesDatabase: true | null,
  ): boolean {
    const { autoIncrement, hasStandardCounter = false } = this.#table;
    // On MariaDB, every insert into another application's table with such a column would be a gap for the standard outbox.
    if (autoIncrement && statement.generatedId) return usesDatabase ?? !hasStandardCounter;
    const source = sourceOf(statement.query, statement.schema);
    const isChecksum = source?.summarizes === true;
    // The server does not let a trigger write a table that its statement reads. A view could still copy rows back.
    if (source !== null && this.isOutbox(source.table) && (isChecksum || autoIncrement)) return false;
    if (targets.some((one) => this.#isBeside(one))) return !autoIncrement;
    // A checksum uses the database by reading it.
    return usesDatabase === true && !isChecksum;
  }

  /** Whether the statement or its triggers may have used the outbox's database. Null on MariaDB, which does not log that. */
  #mayUseDatabase(targets: readonly QualifiedName[], { statusVars }: LoggedStatement): boolean | null {
    if (this.#flavour === 'mariadb') return null;
    const listed = statusVars.toLowerCase().split(/\p{Cc}/u);
    const isListed = ({ schema }: QualifiedName): boolean => listed.includes(schema.toLowerCase());
    // The list is left out if it is too long, or if a foreign key references one of the tables.
    const { matched } = this.#table;
    const isUsed =
      matched === undefined ? isListed(this.#table) : listed.some((schema) => matched.hasSchema(schema));
    return isUsed || !targets.some(isListed);
  }

  #isConfigured(name: QualifiedName): boolean {
    return this.#table.matched?.has(name) ?? sameName(name, this.#table, this.#table.ignoresCase);
  }

  #isEmpty(name: QualifiedName): boolean {
    return this.#empty !== null && sameName(name, this.#empty, this.#table.ignoresCase);
  }

  #isRenamed(name: QualifiedName): boolean {
    return this.#renamedTo !== null && sameName(name, this.#renamedTo, this.#table.ignoresCase);
  }
}

function attached(change: string, { place }: LoggedStatement): LogDoubt {
  return {
    name: `rows attached at ${place}`,
    occurrence: place,
    problem: `${change}, and the log lacks any rows that came with it.`,
    remedy: advise`If they are events, and the pipeline has a history, run ${strandline('verify', '--repair')} to deliver them.`,
  };
}

/** No comparison can settle it, because the table is no longer queried. */
function renamedOut({ target, to }: Rename, { place }: LoggedStatement): LogDoubt {
  return {
    name: `${tableLabel(target)} renamed at ${place}`,
    problem: `The table ${tableLabel(target)} was renamed to ${tableLabel(to)}, which does not match outboxes, so its later rows would not be delivered.`,
    remedy: 'If they are events, add the new name to outboxes.',
  };
}
