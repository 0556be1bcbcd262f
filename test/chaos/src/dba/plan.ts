import { Random } from '@strandline/test-kit';
import type { DatabaseName } from '../names.js';
import { MYSQL_OPERATIONS } from './mysql-operations.js';
import { POSTGRES_OPERATIONS } from './postgres-operations.js';

const STATES = ['running', 'disconnected', 'stopped'] as const;

export interface Step {
  readonly operation: string;
  /** The pipeline's state during the operation. It meets the result while streaming, on reconnect or at start. */
  readonly pipeline: (typeof STATES)[number];
}

/** One round: routine operations, then a disruptive one. */
export interface DbaPlan {
  readonly seed: number;
  readonly database: DatabaseName;
  /** Ignored on Postgres. */
  readonly gtid: boolean;
  readonly steps: readonly Step[];
}

const ROUTINE_STEPS = 3;

/** Consecutive seeds go through every disruptive operation in every state. */
export function drawDbaPlan(seed: number, database: DatabaseName): DbaPlan {
  const { routine, disruptive } = database === 'postgres' ? POSTGRES_OPERATIONS : MYSQL_OPERATIONS;
  const random = new Random(seed);
  const endings = STATES.flatMap((_, turn) =>
    Object.keys(disruptive).map((operation, at) => ({ operation, pipeline: cycle(STATES, turn + at) })),
  );
  const last = cycle(endings, seed);
  const steps = Array.from({ length: ROUTINE_STEPS }, () => ({
    operation: random.pick(Object.keys(routine)),
    pipeline: random.pick(STATES),
  }));
  const needsGtid = last.operation.startsWith('promote');
  return { seed, database, gtid: needsGtid || random.chance(0.5), steps: [...steps, last] };
}

function cycle<Item>(items: readonly Item[], index: number): Item {
  const item = items.at(index % items.length);
  if (item === undefined) throw new RangeError('The list is empty.');
  return item;
}
