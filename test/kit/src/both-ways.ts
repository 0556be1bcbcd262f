import { deepStrictEqual } from 'node:assert';
import { appendFileSync } from 'node:fs';
import type * as Recovery from '@strandline/recovery';

/*
 * The differential test of the horizon: each comparison that has read only the recent rows is repeated on all rows, and must have the same
 * result. A difference is thrown, which stops the pipeline under test.
 */

/** Names a file. If it is set, every suite compares both ways, and each comparison adds its outcome to that file. */
const bothWaysVariable = 'STRANDLINE_TEST_BOTH_WAYS';

/** `whole` if the comparison has read all rows anyway. */
export type Outcome = 'same' | 'whole' | 'different';

/** From the sources, or from a bundle. */
type Parts = Pick<typeof Recovery, 'Comparison' | 'HORIZON_SCHEDULE' | 'ORDER_EVIDENCE'>;
type Comparison = Recovery.Comparison;
type Compared = Awaited<ReturnType<Comparison['run']>>;

/** A table with one row gets a horizon within a fraction of a second. */
const EAGER = { rows: 1, share: 0, rest: 1, settle: 100, tick: 20, reload: 200 };

/** With the usual number, the rows of a small table would all be read as evidence of their order. The suites' three keys need four. */
const EVIDENCE = 4;

/** Until it is disposed. */
export function compareBothWays(
  { Comparison, HORIZON_SCHEDULE, ORDER_EVIDENCE }: Parts,
  onOutcome: (outcome: Outcome) => void,
): Disposable {
  const [schedule, evidence] = [{ ...HORIZON_SCHEDULE }, ORDER_EVIDENCE.entries];
  const run = Reflect.get(Comparison.prototype, 'run');
  Object.assign(HORIZON_SCHEDULE, EAGER);
  ORDER_EVIDENCE.entries = EVIDENCE;
  Comparison.prototype.run = async function (this: Comparison, onMissing, restarted): Promise<Compared> {
    // The application may be writing, and the second comparison would find more rows.
    const earlier = new Set<string>();
    if (this.isUrgent) for await (const ids of this.scan()) for (const id of ids) earlier.add(id);
    const compared = await run.call(this, onMissing, restarted);
    if (!this.isBounded) {
      if (this.isUrgent) onOutcome('whole');
      return compared;
    }
    const whole = this.whole();
    try {
      const expected = await resultOf(whole, await run.call(whole, undefined, restarted), earlier);
      const found = await resultOf(this, compared, earlier);
      onOutcome(JSON.stringify(found) === JSON.stringify(expected) ? 'same' : 'different');
      deepStrictEqual(found, expected);
    } finally {
      await whole.close();
    }
    return compared;
  };
  return {
    [Symbol.dispose]() {
      Object.assign(HORIZON_SCHEDULE, schedule);
      ORDER_EVIDENCE.entries = evidence;
      Comparison.prototype.run = run;
    },
  };
}

const changed = new WeakSet<Parts['Comparison']>();

export function compareBothWaysIntoFile(parts: Parts): void {
  const file = process.env[bothWaysVariable];
  if (file === undefined || changed.has(parts.Comparison)) return;
  changed.add(parts.Comparison);
  compareBothWays(parts, (outcome) => {
    appendFileSync(file, `${outcome}\n`);
  });
}

/** All that a repair plans, and all by which it or the check of a new server is refused. */
async function resultOf(
  comparison: Comparison,
  { report, gaps, gapDoubts, serverDoubt, orderProblem }: Compared,
  among: ReadonlySet<string>,
): Promise<object> {
  const missing: unknown[] = [];
  for await (const rows of comparison.missing()) missing.push(...rows.filter(({ id }) => among.has(id)));
  const { doubts, risks, order, unknown } = report;
  const gap = report.gap && [report.gap.kind, report.gap.code];
  const open = gaps.map(({ name, isCovered }) => [name, isCovered]);
  return { missing, order, unknown, gap, open, gapDoubts, serverDoubt, doubts, risks, orderProblem };
}
