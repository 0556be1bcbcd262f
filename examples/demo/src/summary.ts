import type { Ansis } from 'ansis';
import type { Verdict } from './checker.js';
import type { DatabaseKind } from './database/kinds.js';
import { TROUBLED } from './handler-faults.js';
import type { KafkaReport, Report } from './report.js';
import { killOf, number } from './view-text.js';

const MAX_LISTED_VIOLATIONS = 5;

/** The final summary, written for a reader who knows neither consumer. */
export function summaryOf(report: Report, colors: Ansis): string {
  return [
    '',
    `The shop committed ${colors.bold(number(report.strandline.committed))} events for ${number(report.orders)} orders.`,
    '',
    ...idCursorLines(report, colors),
    '',
    ...strandlineLines(report, colors),
    '',
    colors.dim(
      'Counted by comparing the outbox with the events that each consumer recorded, order by order.',
    ),
    '',
  ].join('\n');
}

function idCursorLines({ idCursor, example }: Report, colors: Ansis): string[] {
  const wrongOrders = new Set([...idCursor.missed, ...idCursor.violations].map((event) => event.key)).size;
  const missed = `missed ${number(idCursor.missed.length)}`;
  return [
    `${colors.bold('The id cursor')} ${colors.dim('(WHERE id > $last ORDER BY id)')}`,
    `  saw ${number(idCursor.handled)} and ${colors.red(missed)}; ${number(wrongOrders)} orders ended up with a wrong history.`,
    ...(example === undefined
      ? []
      : [`  For example, it never saw "${example.type}" for order ${example.key}.`]),
    '  Why: a transaction gets its id at INSERT, but its row is visible only after COMMIT.',
    '  A slow transaction commits a small id after the cursor has passed it, and the',
    '  cursor never looks back.',
  ];
}

function strandlineLines(report: Report, colors: Ansis): string[] {
  const { strandline, kills, plannedKills, kafka } = report;
  const isClean = strandline.missed.length === 0 && strandline.violations.length === 0;
  const verdict = `missed ${number(strandline.missed.length)}, out of order ${number(strandline.violations.length)}`;
  const way =
    kafka === null
      ? '(reads the log, in commit order, one strand per order)'
      : '(relays the log to Kafka; three processes handle it, one strand per order)';
  return [
    `${colors.bold('Strandline')} ${colors.dim(way)}`,
    `  handled ${number(strandline.handled)}: ${(isClean ? colors.green : colors.red)(verdict)}.`,
    `  It was killed with SIGKILL ${number(kills.length)} times (planned: ${number(plannedKills)}):`,
    ...kills.map((kill) => `    ${killOf(kill)}`),
    ...(kafka === null ? [] : [movesLine(kafka)]),
    `  ${number(strandline.duplicates)} events were redelivered: they were in flight at a kill, or handled but not yet saved.`,
    `  ${number(report.retried)} events failed and were retried, while later events of the same order waited.`,
    ...faultLines(strandline, colors),
  ];
}

export function faultLines({ violations, missed }: Verdict, colors: Ansis): string[] {
  return [
    ...violations
      .slice(0, MAX_LISTED_VIOLATIONS)
      .map(({ kind, key, id, run }) =>
        colors.red(`  ${kind}: event ${id} of order ${key} in run ${number(run)}`),
      ),
    ...missed
      .slice(0, MAX_LISTED_VIOLATIONS)
      .map(({ key, id }) => colors.red(`  missed: event ${id} of order ${key}`)),
  ];
}

function movesLine({ partitions, moved }: KafkaReport): string {
  return `  The ${number(partitions)} partitions moved between processes ${number(moved)} times.`;
}

export function nextCommands(colors: Ansis): string {
  const rows = [
    ['npm start -- --keep', 'keep running, with a second consumer, the console and failing orders'],
    ['npm start -- --mysql, or --mariadb', 'the same demo on the binlog'],
    ['npm start -- --kafka', 'the same demo through Kafka, in four processes'],
    ['npm start -- --failover', 'kill the Postgres primary, and promote its standby'],
    ['npm start -- --seconds 60', 'let the shop run longer'],
    ['REDIS_URL=redis://127.0.0.1:6379 npm start', 'keep the offsets in Redis'],
    ['npm test', 'test the guarantees on real servers'],
  ] as const;
  return [
    'Try next:',
    ...rows.map(([command, purpose]) => `  ${colors.cyan(command.padEnd(44))}${purpose}`),
    '  docs/first-steps.md shows how to build your own pipeline.',
    '',
  ].join('\n');
}

interface Endpoints {
  readonly kind: DatabaseKind;
  readonly url: string;
  readonly consoles: readonly { readonly name: string; readonly url: string }[];
  readonly offsets: string;
  readonly log: string;
  /** The folder of the config for commands. */
  readonly config: string;
  /** The name of the second consumer. */
  readonly tracking: string;
}

/** The statement that writes one more event of an order. */
export function returnOf(order: string): string {
  return (
    `INSERT INTO outbox (order_id, version, type, payload) ` +
    `SELECT id, version + 1, 'order.returned', '{}' FROM orders WHERE id = ${order}`
  );
}

export function playground(endpoints: Endpoints, colors: Ansis): string {
  const { kind, url, consoles, offsets, log, config, tracking } = endpoints;
  const command = (args: string): string => `  ${colors.cyan(`npx strandline ${args} --config '${config}'`)}`;
  return [
    `${colors.bold('Still running.')} The id cursor has stopped. The shop and Strandline continue at a low rate.`,
    ...consoles.map(
      ({ name, url }) => `  ${'console'.padEnd(11)}${colors.bold(url)}${colors.dim(`  ${name}`)}`,
    ),
    `  ${kind.label.padEnd(11)}${url}`,
    `  offsets    ${offsets}`,
    `  log        ${log}`,
    'A second consumer has joined, and builds the table "tracking" from all events so far. In the first, some orders',
    'now fail or run slowly: the carrier rejects them, is unreachable for two minutes, or is slow.',
    'In another terminal, in this folder, see both consumers:',
    command('status'),
    `Ask what happened to an order. ${TROUBLED.refused} is parked, and ${TROUBLED.late} arrives two minutes late:`,
    command(`history --key ${TROUBLED.refused}`),
    command(`history --key ${TROUBLED.late}`),
    "Rebuild an order's rows in that table from its events, or without --key the whole table:",
    command(`rebuild --key 1 --pipeline ${tracking}`),
    'Insert your own event to see it handled:',
    `  ${colors.cyan(kind.shellCommand(url, returnOf('1')))}`,
    'Press Ctrl-C to stop everything and delete the data.',
  ].join('\n');
}
