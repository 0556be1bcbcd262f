import type { GapKind, RemedyCommand } from '@strandline/core';
import type { Doubt } from '../history/notes.js';
import type { CoverageVerdict } from '../coverage/coverage.js';

/** A committed row that was never delivered, and that the stream will not deliver. */
export interface MissingRow {
  readonly id: string;
  /** Null if the row has none, or is undeliverable. */
  readonly key: string | null;
  readonly type: string | null;
  /** The code of the error that keeps a repair from delivering it, such as `PG_NULL_KEY`; null if there is none. */
  readonly undeliverable: string | null;
  /** Its id is recorded with another key, type or payload. It is a new row with a reused id, or was updated or reformatted. */
  readonly changed?: true;
}

/** The log does not continue the saved offset, so the pipeline stops there until it is repaired. */
export interface LogGap {
  readonly kind: GapKind;
  /** The code of the source's error. */
  readonly code: string;
  /** The report's `causeCode`. */
  readonly causeCode?: string;
  readonly problem: string;
}

/** Each row of one snapshot of the table is counted once. Rows that were deleted before it cannot be judged. */
export interface VerifyReport {
  readonly verdict: CoverageVerdict;
  /** Why events may have been lost beyond the missing rows. They are reported until an operator accepts them. */
  readonly doubts: readonly Doubt[];
  readonly table: string;
  readonly rows: number;
  /** Settled according to the history, including rows whose entries have expired. A parked or filtered event is settled too. */
  readonly delivered: number;
  /** Stored as dead letters, and not yet settled in the history. */
  readonly deadLetters: number;
  /** How many rows of those two counts wait as dead letters, and how many are skipped ones. Each is absent if there are none. */
  readonly parked?: number;
  readonly skipped?: number;
  /** The stream or an unfinished repair will deliver them. */
  readonly pending: number;
  /** Not judged: they predate the history, or `snapshotWhere` left them out. */
  readonly preexisting: number;
  /** When those rows were recorded, ISO 8601. */
  readonly preexistingAt: string;
  /** Not judged: the history has other ids, because the type of the id column or the name of a table has changed. */
  readonly unknown: number;
  readonly missing: number;
  /** How many of the missing rows a repair leaves out. */
  readonly undeliverable: number;
  /** Present if some of the missing rows are `changed`: their number. */
  readonly changed?: number;
  /** The first 100 missing rows. `onMissing` gets all of them. */
  readonly missingRows: readonly MissingRow[];
  /** The columns that missing rows are listed and repaired by. `risks` says so if that may not be their order. */
  readonly order: string;
  readonly gap: LogGap | null;
  /** Sentences that say why a repair needs confirmation. Empty if it does not. */
  readonly risks: readonly string[];
  /** Present if a start stops, or has to repair a gap: the code of its error, such as `PG_SLOT_MISSING`. */
  readonly causeCode?: string;
  /** The next step. Absent if there is none. */
  readonly remedy?: string;
  /** Present if the remedy names commands. */
  readonly commands?: readonly RemedyCommand[];
  /** With `accept` or `acceptReused`: the doubts about the log, or the reused ids, that the pipeline will pass from now on. Absent if there are none. */
  readonly accepted?: readonly Doubt[];
  /** With `accept`: why only such doubts were accepted, and no row was compared, as before the first start. The counts are 0 then. */
  readonly uncompared?: string;
  /** Only with `acceptReformatted`. */
  readonly reformatted?: Reformatted;
}

/** The records whose rows differ from them. A refused one may have a reused id, or its payload is no longer JSON. */
export interface Reformatted {
  readonly accepted: number;
  readonly refused: number;
}

export interface VerifyOptions {
  /** Called for all missing rows in `order`, some at a time. A returned promise is awaited. */
  readonly onMissing?: ((rows: readonly MissingRow[]) => unknown) | undefined;
  /** Accepts the doubts that are found: later comparisons no longer report them. A gap must be repaired first. */
  readonly accept?: boolean | undefined;
  /**
   * Confirms that rows which differ from their records were only reformatted, as by a change from `json` to `jsonb`. Replays and
   * repairs then take them as they are, if the log shows that their ids were not reused.
   */
  readonly acceptReformatted?: boolean | undefined;
  /**
   * Confirms that the `changed` rows are the recorded events, so that no repair delivers them. It is their number, from an earlier
   * report, and nothing is accepted if that has changed.
   */
  readonly acceptChanged?: number | undefined;
  /**
   * Answers a stop with `HISTORY_IDS_REUSED`. With `new`, the rows that reuse ids are delivered under new idempotency keys. With `moved`,
   * they are rows that an update has moved to another partition, and those that have committed so far are left out.
   */
  readonly acceptReused?: 'new' | 'moved' | undefined;
  /** Cancels the comparison when it aborts. */
  readonly signal?: AbortSignal | undefined;
}

export interface RepairOptions extends Omit<
  VerifyOptions,
  'acceptReformatted' | 'acceptChanged' | 'acceptReused'
> {
  /** Called before anything is changed; throw to cancel. Without it, a repair with `risks` is refused. */
  readonly review?: ((report: VerifyReport) => unknown) | undefined;
  /**
   * Declares first that this database has replaced the one at another address from which the offset is being saved. That fences the
   * owner there for good, and happens before `review`. Never pass it for a copy of production.
   */
  readonly failover?: boolean | undefined;
  /** Called when more rows are settled and saved. */
  readonly onProgress?: ((done: number, total: number) => void) | undefined;
}

export interface RepairReport {
  /** After the repair. It is `missing` while the repair is unfinished, or undeliverable rows remain. */
  readonly verdict: CoverageVerdict;
  readonly doubts: readonly Doubt[];
  /** The result of the comparison before the repair. */
  readonly found: VerifyReport;
  /** Rows of the repair. After a restart of the log, they include rows that were committed since `found`. */
  readonly rows: number;
  /** How many of them are settled and saved: handled, or stored as dead letters. */
  readonly settled: number;
  /**
   * Unless it is `completed`, the next repair or start continues. `paused`: an operator has paused the pipeline. `blocked`:
   * the remaining rows wait for held or halted keys, or for keys that have failed and cannot be parked yet.
   */
  readonly state: 'completed' | 'interrupted' | 'paused' | 'blocked';
  /** The next step. Absent if there is none. */
  readonly remedy?: string;
  /** Present if the remedy names commands. */
  readonly commands?: readonly RemedyCommand[];
}
