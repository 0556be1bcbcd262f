import type { Position, SourceIdentity } from '@strandline/core';
import { PipelineError } from '../support/errors.js';
import { recordedPosition } from '../support/position.js';

/**
 * An aggregate position lists one position per partition, in order and separated by spaces: `0:17 3:1042`. It says
 * nothing about the partitions that it omits.
 */
const SEPARATOR = ' ';
/** A position of an earlier log, which a replay can have, contains a space of its own. */
const BETWEEN_POSITIONS = /(?<!\["earlier) /;
/** Joins a field's name to its partition, for identity fields that differ between partitions. */
const PARTITION_MARK = '@';

/** Null if the text is not the position of a partition. */
export function partitionOf(position: Position): number | null {
  const number = /^(\d{1,6}):./.exec(recordedPosition(position))?.[1];
  return number === undefined ? null : Number(number);
}

/** Splits an aggregate position by partition. Null if the text is not one. */
export function splitPosition(text: Position): ReadonlyMap<number, Position> | null {
  const positions = new Map<number, Position>();
  for (const position of text.split(BETWEEN_POSITIONS)) {
    const partition = partitionOf(position);
    if (partition === null || positions.has(partition)) return null;
    positions.set(partition, position);
  }
  return positions;
}

export function joinPositions(positions: ReadonlyMap<number, Position>): Position {
  return [...positions]
    .sort(([a], [b]) => a - b)
    .map(([, position]) => position)
    .join(SEPARATOR);
}

/** Merges the identities of partitions. A field that differs between them appears once for each, such as `system@3`. */
export function aggregateIdentity(identities: ReadonlyMap<number, SourceIdentity>): SourceIdentity {
  const all = [...identities].sort(([a], [b]) => a - b);
  const [[, first] = [0, {}]] = all;
  const isCommon = (name: string): boolean => all.every(([, identity]) => identity[name] === first[name]);
  const common = Object.entries(first).filter(([name]) => isCommon(name));
  const own = all.flatMap(([partition, identity]) =>
    Object.entries(identity).flatMap(([name, value]) =>
      isCommon(name) ? [] : [[`${name}${PARTITION_MARK}${String(partition)}`, value] as const],
    ),
  );
  return Object.fromEntries([...common, ...own]);
}

export function identityIn(identity: SourceIdentity, partition: number): SourceIdentity {
  const suffix = `${PARTITION_MARK}${String(partition)}`;
  return Object.fromEntries(
    Object.entries(identity).flatMap(([name, value]) => {
      if (name.endsWith(suffix)) return [[name.slice(0, -suffix.length), value]];
      return /@\d{1,6}$/.test(name) ? [] : [[name, value]];
    }),
  );
}

type Compare = (partition: number, a: Position, b: Position) => number;

/**
 * Compares two positions by the partitions that both name. Throws `PIPELINE_POSITION` if one is behind in some
 * partitions and ahead in others, or if they have none in common.
 */
export function compareAggregates(a: Position, b: Position, compare: Compare): number {
  const [first, second] = [splitPosition(a), splitPosition(b)];
  let found: number | null = null;
  for (const [partition, position] of first ?? []) {
    const other = second?.get(partition);
    if (other === undefined) continue;
    const order = Math.sign(compare(partition, position, other));
    if (found === null || found === 0) found = order;
    else if (order !== 0 && order !== found)
      throw notOrdered(a, `is behind ${b} in some partitions, and ahead of it in others`);
  }
  if (found === null) throw notOrdered(a, `has no partition in common with ${b}`);
  return found;
}

function notOrdered(position: Position, problem: string): PipelineError {
  return new PipelineError(
    'PIPELINE_POSITION',
    `The position ${position} ${problem}.`,
    'Name the partitions one at a time, such as 3:1042.',
    { position },
  );
}

/** Throws `PIPELINE_POSITION`. */
export function requirePositions(position: Position): ReadonlyMap<number, Position> {
  const positions = splitPosition(position);
  if (positions !== null) return positions;
  throw new PipelineError(
    'PIPELINE_POSITION',
    `${JSON.stringify(position.slice(0, 200))} is not a position in a partitioned log.`,
    'Write partition:offset, such as 3:1042. Separate several partitions with spaces: 0:17 3:1042.',
    { position },
  );
}
