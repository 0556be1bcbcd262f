import type { DatabaseName } from '../databases/names.js';
import { INBOX_GOALS, LIMITS } from '../goals.js';
import type { Figure, Goal } from '../report/figure.js';
import { ratios } from '../report/statistics.js';
import type { BacklogKind, ContestantName } from './lanes.js';
import type { Drain, Results } from './results.js';

const TITLES: Readonly<Record<ContestantName, string>> = {
  inbox: '`inbox`',
  unchained: '`inbox` without chains',
  shared: 'with `shareTransactions`',
  bare: 'the bare effect',
  loop: 'the bare effect, 100 in a transaction',
  'skip-locked': '`SKIP LOCKED` worker',
  'graphile-worker': 'graphile-worker',
};

/** The figures of one ORM. Those of the lanes that did not run are left out. */
export function figuresOf(
  orm: string,
  database: DatabaseName,
  roundsOf: (contestant: ContestantName) => readonly Results[],
): Figure[] {
  const of = <Name extends keyof Results>(
    contestant: ContestantName,
    workload: Name,
  ): NonNullable<Results[Name]>[] =>
    roundsOf(contestant)
      .map((results) => results[workload])
      .filter((result) => result !== undefined);
  const compared = (title: string, kind: BacklogKind, goal?: Goal): Figure[] => [
    ...rateOf(`${orm}, ${title}: ${TITLES.inbox}`, of('inbox', kind)),
    ...rateOf(`${orm}, ${title}: ${TITLES.shared}`, of('shared', kind)),
    ratioOf('times `inbox`', of('shared', kind), of('inbox', kind), goal),
    ...rateOf(`${orm}, ${title}: ${TITLES.unchained}`, of('unchained', kind)),
    ratioOf('`inbox`, times that', of('inbox', kind), of('unchained', kind)),
    ratioOf(
      'shared transactions, times that',
      of('shared', kind),
      of('unchained', kind),
      LIMITS.sharedOfInbox,
    ),
  ];
  const [live, rebuilds] = [of('shared', 'many-keys'), of('shared', 'rebuild')];
  const peer = (contestant: ContestantName, goal?: Goal): Figure[] => [
    ...rateOf(`${orm}, many keys: ${TITLES[contestant]}`, of(contestant, 'many-keys')),
    ratioOf('shared transactions, times that', live, of(contestant, 'many-keys'), goal),
  ];
  const latency = (contestant: ContestantName): Figure[] => [
    {
      name: `${orm}, commit to effect: ${TITLES[contestant]}, p50`,
      unit: 'ms',
      rounds: of(contestant, 'latency').map(({ p50 }) => p50),
    },
    { name: '  p99', unit: 'ms', rounds: of(contestant, 'latency').map(({ p99 }) => p99) },
  ];
  const ofWorker = (workload: 'many-keys' | 'distant', goal: Goal): Figure =>
    ratioOf(
      '`inbox`, times the `SKIP LOCKED` worker',
      of('inbox', workload),
      of('skip-locked', workload),
      goal,
    );
  const distant = (contestant: ContestantName): Figure[] => [
    ...rateOf(`${orm}, many keys, 1 ms away: ${TITLES[contestant]}`, of(contestant, 'distant')),
    {
      name: '  added to a round trip',
      unit: 'ms',
      rounds: of(contestant, 'distant').map(({ added }) => added),
      isDetail: true,
    },
  ];
  const figures: Figure[] = [
    ...compared('many keys', 'many-keys'),
    ...peer('bare', LIMITS.sharedOfBare),
    ...peer('skip-locked', LIMITS.sharedOfSkipLocked),
    ofWorker('many-keys', INBOX_GOALS[database === 'postgres' ? 'postgres' : 'mysql']),
    ...peer('loop'),
    ...distant('inbox'),
    ...distant('skip-locked'),
    ofWorker('distant', INBOX_GOALS.distant),
    ...compared('four hot keys', 'hot-keys'),
    ...compared('ten hot rows', 'hot-rows', LIMITS.sharedOnHotRows),
    ...rateOf(`${orm}, a rebuild: ${TITLES.shared}`, rebuilds),
    ratioOf('of the live rate', rebuilds, live, LIMITS.sharedRebuild),
    ratioOf(
      'the same with its planning and its end',
      rebuilds.map(({ wholeRate }) => ({ rate: wholeRate })),
      live,
    ),
    ...(['inbox', 'unchained', 'shared', 'skip-locked', 'graphile-worker'] as const).flatMap(latency),
  ];
  return figures.filter(({ rounds }) => rounds.length > 0);
}

function rateOf(name: string, drains: readonly Drain[]): Figure[] {
  const all = (field: keyof Drain): number[] => drains.map((drain) => drain[field]);
  return [
    { name, unit: 'events/s', rounds: all('rate') },
    { name: '  events', unit: 'count', rounds: all('events'), isDetail: true },
    { name: '  processor time', unit: 'µs/event', rounds: all('cpu'), isDetail: true },
    {
      name: '  events in a transaction',
      unit: 'count',
      rounds: all('perTransaction'),
      isDetail: true,
    },
    { name: '  effects rolled back', unit: 'count', rounds: all('repeated'), isDetail: true },
  ];
}

type Rates = readonly Pick<Drain, 'rate'>[];

function ratioOf(name: string, drains: Rates, baseline: Rates, goal?: Goal): Figure {
  const rates = (list: Rates): number[] => list.map(({ rate }) => rate);
  const rounds = baseline.length === 0 ? [] : ratios(rates(drains), rates(baseline));
  return { name: `  ${name}`, unit: 'ratio', rounds, goal };
}
