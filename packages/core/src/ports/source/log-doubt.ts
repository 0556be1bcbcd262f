import type { RemedyLike } from '../../remedy/remedy.js';

/** A reason why the log may lack outbox inserts, which the source can neither confirm nor rule out. */
export interface LogDoubt {
  /** What an operator accepts. The acceptance is stored, and covers every later doubt of this name. */
  readonly name: string;
  /** Set for a single change that may have added rows to the table without logging them. A comparison with the table settles it. */
  readonly occurrence?: string;
  /** Set if a later doubt of this name is another one. Sorts as text. An acceptance then covers only those up to the latest that was found. */
  readonly order?: string | undefined;
  readonly problem: string;
  /** How to remove the cause; empty if that is impossible. */
  readonly remedy: RemedyLike;
}

/** Receives a doubt before the source passes it. What it throws ends the opening or the reading. */
export type OnDoubt = (doubt: LogDoubt) => void;

/** The name of the doubt that the role lacks a privilege for checking a new server's log. */
export const UNCHECKED_SERVERS = 'unchecked servers';
