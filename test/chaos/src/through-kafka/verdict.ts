import { judge, type CommittedRow, type HistoryEntry, type Judgement } from '@strandline/test-kit';
import type { Life } from '../life.js';
import { termsOf, withInterruptedStarts } from '../terms.js';
import type { Fault } from '../verdict.js';
import type { Unrest } from '../unrest.js';
import { judgePublished, type Published } from './published.js';
import type { KafkaStage } from './stage.js';

export interface KafkaVerdict {
  readonly counts: {
    /** Rows that have committed, … */
    readonly events: number;
    /** … the records that they became, and how many of these a relay published again. */
    readonly records: number;
    readonly publishedAgain: number;
    readonly duplicates: number;
    readonly tolerated: number;
    /** Terms of ownership of partitions. */
    readonly terms: number;
  };
  readonly faults: readonly Fault[];
  readonly logs: ReadonlyMap<number, string>;
}

const KINDS = ['missed', 'swaps', 'overlaps', 'strays', 'repeats'] as const;

/**
 * Judged hop by hop and from end to end: the topic against what committed, by the database's own log; partition by partition the
 * calls against the topic; and each committed row by whether a handler has succeeded for it.
 */
export async function kafkaVerdictOf(
  stage: KafkaStage,
  unrest: Unrest | null,
  loadEnded: number,
): Promise<KafkaVerdict> {
  const rows = await stage.committed.rows();
  const records = (await stage.kafka.records(stage.topic)).map(
    ({ partition, offset, key, headers }): Published => ({
      partition,
      offset: Number(offset),
      key: key ?? '',
      id: headers['id'] ?? '',
    }),
  );
  const published = judgePublished(rows, records);
  const { entries, succeeded } = stage.history.refresh();
  const judgements = judgePartitions(stage, records, withInterruptedStarts(stage.consumers.lives, entries));
  const crews = [stage.relays, stage.consumers];
  const faults: Fault[] = [
    ...(unrest === null
      ? []
      : [{ kind: 'unrest', says: unrest.says, excerpt: unrest.crew.join('\n'), at: loadEnded }]),
    ...crews.flatMap(({ unexpected }) =>
      unexpected.map(({ says, at }) => ({ kind: 'end', says, excerpt: '', at })),
    ),
    ...published.faults.map(({ kind, says }) => ({ kind, says, excerpt: '', at: null })),
    ...judgements.flatMap((judgement) => faultsOf(judgement, entries)),
    ...rows.filter(({ id }) => !succeeded.has(id)).map(unhandled),
  ];
  const count = (kind: 'duplicates' | 'tolerated'): number =>
    judgements.reduce((sum, judgement) => sum + judgement[kind].length, 0);
  return {
    counts: {
      events: rows.length,
      records: records.length,
      publishedAgain: published.again,
      duplicates: count('duplicates'),
      tolerated: count('tolerated'),
      terms: new Set(entries.map(({ run, positions: [at = ''] }) => `${partitionOf(at)} ${String(run)}`))
        .size,
    },
    faults,
    logs: logsOf(
      crews.flatMap(({ unexpected, lives }) => [...unexpected.map(({ life }) => life), ...lives.slice(-3)]),
    ),
  };
}

function unhandled({ id, key }: CommittedRow): Fault {
  return {
    kind: 'unhandled',
    says: `${id} of ${key} has committed, and no handler has succeeded for it.`,
    excerpt: '',
    at: null,
  };
}

/** A partition is a log with owners of its own, and its records are told apart by their offsets: an event may have several. */
function judgePartitions(
  stage: KafkaStage,
  records: readonly Published[],
  entries: readonly HistoryEntry[],
): Judgement[] {
  const partitions = new Set(records.map(({ partition }) => String(partition)));
  return [...partitions].map((partition) => {
    const rows = records
      .filter((record) => String(record.partition) === partition)
      .map(({ offset, key }) => ({ id: `${partition}:${String(offset)}`, key }));
    const calls = entries
      .filter(({ positions: [first = ''] }) => partitionOf(first) === partition)
      .map((entry) => ({ ...entry, ids: entry.positions }));
    return judge(rows, calls, {
      acrossKeys: stage.behaviour.acrossKeys,
      ...termsOf(stage.consumers.lives, calls),
    });
  });
}

function partitionOf(position: string): string {
  return position.slice(0, position.indexOf(':'));
}

function faultsOf(judgement: Judgement, entries: readonly HistoryEntry[]): Fault[] {
  return KINDS.flatMap((kind) =>
    judgement[kind].map(({ says, excerpt, ids }) => ({
      ...{ kind, says, excerpt },
      at:
        entries.findLast(({ positions }) => positions.some((position) => ids.includes(position)))?.at ?? null,
    })),
  );
}

function logsOf(lives: readonly Life[]): Map<number, string> {
  return new Map(lives.map(({ run, process }) => [run, process.log]));
}
