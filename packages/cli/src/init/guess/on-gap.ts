import { knownOrder } from '@strandline/source-kit';
import { COUNTER, type Choice, type TableFacts } from '@strandline/source-kit/setup';
import { fieldOf } from './field.js';
import { knownLayout } from './known-layouts.js';

/** What the pipeline does when its slot or binlog is lost. */
export interface GapChoice {
  readonly action: 'repair' | 'stop';
  /** Sentences for the config and the output: what a repair means for order, or why the table does not qualify. */
  readonly explanation: readonly string[];
  /** The application deletes outbox rows, so the history has to keep their payloads. */
  readonly deletesRows: boolean;
}

const ACROSS_TABLES =
  'It also stops if one key has missed rows in several tables, because their order is unknown.';

const ADD_COUNTER =
  "To change that, add onGap: 'repair' to the config and run setup, which prints the statement for a counter.";

/** Their relays delete a row, or its payload, once it is sent. CAP does so a day later. */
const DELETING_FRAMEWORKS: ReadonlySet<string> = new Set([
  '@nestjs/outbox',
  'ABP',
  'CAP',
  'Laravel queue',
  'MassTransit',
  'Nakadi producer',
  'NestJS outbox',
  'NServiceBus',
  'PGMQ',
  'Symfony Messenger',
  'transaction-outbox',
  'Wolverine',
]);

const DEBEZIUM_COLUMNS = ['aggregatetype', 'aggregateid', 'type'];

/** @param tables those that the pipeline reads, the sampled one first; empty if the table is still to be created */
export function chooseOnGap(choice: Choice, tables: readonly TableFacts[]): GapChoice {
  const [table] = tables;
  if (table === undefined) return repair(choice.snapshotOrder ?? [COUNTER]);
  const deletion = tables.map(deletionSign).find((sign) => sign !== null);
  if (deletion !== undefined) {
    const { explanation } = stop(`${deletion}, and a repair needs the rows`);
    return {
      action: 'stop',
      deletesRows: true,
      explanation: [...explanation, "If your rows are kept, add onGap: 'repair' to the config."],
    };
  }
  const orders = tables.map((one) => orderOf(choice, one));
  if (orders.some((columns) => columns.length === 0)) {
    const { explanation, ...stopping } = stop('no counter or version gives the order of the rows');
    return { ...stopping, explanation: [...explanation, ADD_COUNTER] };
  }
  const chosen = repair(orders[0] ?? []);
  return choice.several === undefined
    ? chosen
    : { ...chosen, explanation: [...chosen.explanation, ACROSS_TABLES] };
}

/** Why the application is thought to delete the table's rows; null if nothing shows that. */
export function deletionSign(table: TableFacts): string | null {
  if ((table.writes?.deleted ?? 0) > 0 || table.hasDeletes === true) return 'rows of this table get deleted';
  const framework = knownLayout(table)?.framework ?? '';
  if (DELETING_FRAMEWORKS.has(framework)) return `${framework} deletes the messages that it has sent`;
  // Only Debezium's own spelling is a sign: many applications have an `aggregateId`, and keep their rows.
  const isDebezium = DEBEZIUM_COLUMNS.every((column) => table.columns.some(({ name }) => name === column));
  return isDebezium && table.sample?.length === 0
    ? "this empty table has Debezium's layout, whose writers often delete each row at once"
    : null;
}

/** The columns by which the source will sort the rows; empty if their order is unknown. */
function orderOf({ mapping, snapshotOrder }: Choice, { order }: TableFacts): readonly string[] {
  const key = mapping.key.map(fieldOf).flatMap(({ column, path }) => (path === undefined ? column : []));
  const outbox = { id: fieldOf(mapping.id).column, key, ...(snapshotOrder && { snapshotOrder }) };
  return knownOrder(outbox, order ?? { columns: [], uniqueKeys: [] }).columns;
}

function repair(order: readonly string[]): GapChoice {
  return {
    action: 'repair',
    deletesRows: false,
    explanation: [
      'If the slot or binlog is lost, as in a failover, the pipeline delivers the missed rows from the table.',
      `Those rows come in the order of ${order.join(', ')}, not in commit order. The two agree if the application`,
      'locks a key before that value is assigned. Where a repair is not safe, the pipeline stops and says why.',
    ],
  };
}

function stop(reason: string): GapChoice {
  return {
    action: 'stop',
    deletesRows: false,
    explanation: [
      'If the slot or binlog is lost, as in a failover, the pipeline stops and waits for an operator.',
      `It cannot repair the gap by itself: ${reason}.`,
    ],
  };
}
