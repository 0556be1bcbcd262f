export interface Row {
  readonly id: number;
  readonly key: string;
}

export interface Delivery extends Row {
  readonly type: string;
}

/** Why the pipeline's process ended by itself. */
export interface Stop {
  readonly code: string;
  readonly message: string;
}

export interface Evidence {
  readonly expected: readonly Row[];
  /** In the order of the handler's calls, with redeliveries. */
  readonly delivered: readonly Delivery[];
  readonly stop: Stop | null;
  readonly allowedStops: readonly string[];
}

/** The violations of "every row is delivered in order, or the pipeline stops with the right error". */
export function judgeStep({ expected, delivered, stop, allowedStops }: Evidence): string[] {
  const findings: string[] = [];
  const keys = new Map(expected.map(({ id, key }) => [id, key]));
  const seen = new Set<number>();
  const newest = new Map<string, number>();
  for (const { id, key, type } of delivered) {
    if (type !== `type-${id}` || key !== (keys.get(id) ?? key)) findings.push(`Row ${id} has wrong values.`);
    if (id > (newest.get(key) ?? -1)) newest.set(key, id);
    else if (!seen.has(id)) findings.push(`Row ${id} came after a later row of its key.`);
    seen.add(id);
  }
  const missing = expected.filter(({ id }) => !seen.has(id));
  const skipped = missing.filter(({ id, key }) => id < (newest.get(key) ?? -1));
  if (stop === null) {
    if (missing.length > 0)
      findings.push(
        `No error, but rows were ${skipped.length > 0 ? 'skipped' : 'not delivered'}: ${list(missing)}.`,
      );
  } else if (!allowedStops.includes(stop.code)) {
    findings.push(`Unexpected stop with ${stop.code}: ${stop.message}`);
  } else if (skipped.length > 0 && !/\bcomplete\b/.test(stop.message)) {
    findings.push(`Rows were skipped, and ${stop.code} names no complete position: ${list(skipped)}.`);
  }
  return findings;
}

function list(rows: readonly Row[]): string {
  const ids = rows
    .slice(0, 5)
    .map(({ id }) => id)
    .join(', ');
  return rows.length > 5 ? `${ids} and ${rows.length - 5} more` : ids;
}
