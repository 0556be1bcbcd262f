import { allowLargeTables } from '../databases/large-tables.js';
import type { IdType } from '../databases/names.js';
import { FAILOVER_GOALS, PURGED_BINLOG_GOAL } from '../goals.js';
import { Shop, type Run } from '../repair/shop.js';
import type { Figure } from '../report/figure.js';
import type { Stage } from './stage.js';

/** Of `--rows`. */
const SHARES = [0.1, 5, 50];
const NAMES = {
  verify: '`verify`',
  lost: 'first event after a lost log',
  server: 'first event on a new server',
} as const;

/** What one round has measured at one size. */
type Round = Record<keyof typeof NAMES, Run> & { readonly scan: number };

/** The time of `verify`, and that until delivery resumes after a lost log or a change of server. */
export async function repair(stage: Stage): Promise<Figure[]> {
  await allowLargeTables(stage.database);
  const figures: Figure[] = [];
  for (const ids of stage.ids) figures.push(...(await measure(stage, ids)));
  return figures;
}

async function measure(stage: Stage, ids: IdType): Promise<Figure[]> {
  await using shop = await Shop.open(stage, ids);
  const [figures, sizes]: [Figure[], Round[][]] = [[], []];
  for (const share of SHARES) {
    const rows = Math.ceil(stage.rows * share);
    const [title, rounds] = [`${ids} ids, ${rows.toLocaleString('en-US')} rows`, [] as Round[]];
    await shop.fill(rows);
    while (rounds.length < stage.rounds) {
      stage.progress(`${title}, round ${String(rounds.length + 1)}`);
      rounds.push({
        verify: await shop.verify(),
        scan: await shop.scan(),
        lost: await shop.resume('lost log'),
        server: await shop.resume('new server'),
      });
    }
    sizes.push(rounds);
    for (const [kind, name] of Object.entries(NAMES) as [keyof typeof NAMES, string][])
      figures.push(
        { name: `${title}: ${name}`, unit: 'ms', rounds: rounds.map((one) => one[kind].time) },
        {
          name: '  CPU time of the process',
          unit: 'ms',
          rounds: rounds.map((one) => one[kind].cpu),
          isDetail: true,
        },
        {
          name: '  peak memory',
          unit: 'MiB',
          rounds: rounds.map((one) => one[kind].memory),
          isDetail: share !== SHARES.at(-1),
        },
      );
  }
  if (stage.database.name === 'postgres') return [...figures, ...ratios(ids, sizes)];
  return [...figures, ofVerify(ids, sizes.at(-1) ?? [])];
}

function ofVerify(ids: IdType, rounds: readonly Round[]): Figure {
  return {
    name: `${ids} ids: ${NAMES.lost}, times ${NAMES.verify}, at the largest size`,
    unit: 'ratio',
    rounds: rounds.map(({ lost, verify }) => lost.time / verify.time),
    goal: PURGED_BINLOG_GOAL,
  };
}

/** A round at the largest size is compared with the same round at a smaller one. */
function ratios(ids: IdType, [small = [], medium = [], large = []]: readonly Round[][]): Figure[] {
  const each = (value: (round: Round, index: number) => number | undefined): number[] =>
    large.map((round, index) => value(round, index) ?? NaN);
  const growth = (kind: 'lost' | 'server'): Figure[] => [
    {
      name: `  ${NAMES[kind]}, beyond the smallest size, in plain scans`,
      unit: 'ratio',
      rounds: each((round, index) => (round[kind].time - (small[index]?.[kind].time ?? NaN)) / round.scan),
      goal: FAILOVER_GOALS.scans,
    },
    {
      name: '  its peak memory, of that at the middle size',
      unit: 'ratio',
      rounds: each((round, index) => round[kind].memory / (medium[index]?.[kind].memory ?? NaN)),
      goal: FAILOVER_GOALS.memory,
    },
  ];
  return [
    { name: `${ids} ids: a plain scan, at the largest size`, unit: 'ms', rounds: each(({ scan }) => scan) },
    ...growth('lost'),
    ...growth('server'),
  ];
}
