import type { ReplayPreview, NamedCount, ReplayPlan, ReplaySummary } from '@strandline/pipeline';
import { printable, amount, table, visible } from '../../output/text.js';
import { keyCountsText, rateText, timeText } from './progress.js';

/** The most keys that a plan names. */
const NAMED_KEYS = 20;

const UNFINISHED = {
  continued:
    'is continued, and what it has finished may not be done again; if the handler has changed since, add --restart',
  discarded: 'is discarded',
} as const;

export function summaryText(summary: ReplaySummary, handler?: string): string {
  const { name, state, dryRun, events, keys, skipped, passedOver, retries, duration, rate } = summary;
  const { committed, plannedEvents } = summary;
  const counts = [
    `${amount(events, 'event')} of ${amount(keys, 'key')} ${dryRun ? 'would be ' : ''}handled`,
    ...inboxCounts(summary),
    ...(skipped === 0 ? [] : [`${String(skipped)} filtered out`]),
    ...(passedOver === 0
      ? []
      : [`${String(passedOver)} passed over (undeliverable, or skipped live and failed again)`]),
    ...(dryRun ? [] : [amount(retries, 'retry', 'retries')]),
    `${timeText(duration)}, ${rateText(rate)}`,
  ];
  const range = table([
    ...(committed === undefined
      ? []
      : [['committed', `${toSecond(committed.first)} to ${toSecond(committed.last)}`]]),
    ...(summary.keyCounts === undefined
      ? []
      : [[dryRun ? 'would replay' : 'replayed', keyCountsText(summary.keyCounts)]]),
    ...(state === 'completed' || plannedEvents === undefined
      ? []
      : [['planned', amount(plannedEvents, 'event')]]),
  ]);
  const lists = dryRun ? list('KEY', summary.topKeys) + list('TYPE', summary.topTypes) : '';
  return `${name}: ${state}: ${counts.join('; ')}\n${range}${planTable(summary, handler)}${previewText(summary)}${lists}${incompleteText(summary)}${unsettledText(summary)}`;
}

function toSecond(time: string): string {
  return time.replace(/\.\d+/, '');
}

/** What a replay or rebuild will do, from the summary of its dry run. */
export function planText(summary: ReplaySummary, handler: string | undefined): string {
  return `${planTable(summary, handler)}${previewText(summary)}${incompleteText(summary)}`;
}

function inboxCounts({ inbox }: ReplaySummary): string[] {
  if (inbox === undefined) return [];
  const { recorded, leftToPipeline, refusedKeys } = inbox;
  return [
    `${String(recorded)} already in the inbox`,
    ...(leftToPipeline === 0
      ? []
      : [`${String(leftToPipeline)} pending or parked, left to the live pipeline`]),
    ...(refusedKeys === 0 ? [] : [`${amount(refusedKeys, 'key')} refused`]),
  ];
}

function planTable(summary: ReplaySummary, handler: string | undefined): string {
  const { name, plan, keyCounts, inbox } = summary;
  if (plan === undefined) return '';
  const { clears, keys, events, unfinished } = plan;
  const cleared =
    keys === null
      ? 'all keys'
      : `${String(keys.length)} of ${amount(keyCounts?.total ?? keys.length, 'key')}`;
  const waits = keyCounts === undefined ? 'wait until it has finished' : "wait during their key's turn";
  return `Plan:\n${table([
    ['clear', clears ? cleared : 'nothing'],
    [
      'deliver',
      `${amount(events, 'event')}, to ${handler === undefined ? 'the live handler' : `the handler ${handler}`}`,
    ],
    ...(inbox === undefined ? [] : [['leave out', inboxCounts(summary).join('; ')]]),
    ['keys', keysText(plan)],
    ...(plan.includesLater ? [['also', "these keys' events that commit until it starts"]] : []),
    ...(handler === undefined ? [['live events', waits]] : []),
    ...(unfinished === null ? [] : [['unfinished', `${name} ${UNFINISHED[unfinished]}`]]),
  ])}`;
}

function keysText({ keys }: ReplayPlan): string {
  if (keys === null) return 'all';
  const more = keys.length - NAMED_KEYS;
  const named = keys.slice(0, NAMED_KEYS).map((key) => visible(key));
  return (
    [...named, ...(more > 0 ? [`and ${String(more)} more, which --dry-run --json lists`] : [])].join(', ') ||
    'none'
  );
}

function unsettledText({ unsettledKeys = [] }: ReplaySummary): string {
  const heading = 'Rebuilt up to an event that has failed, and is still parked or pending:\n';
  return unsettledKeys.map((key, index) => `${index === 0 ? heading : ''}  ${visible(key)}\n`).join('');
}

/** One key on each line, under its reason. */
function incompleteText({ incompleteKeys = [] }: ReplaySummary): string {
  const lines = incompleteKeys.map(({ key, reason }, index) => {
    const heading = reason === incompleteKeys[index - 1]?.reason ? '' : `Incomplete: ${printable(reason)}\n`;
    return `${heading}  ${visible(key)}\n`;
  });
  return lines.join('');
}

/** The most frequent first. */
function list(head: string, counted: readonly NamedCount[]): string {
  if (counted.length === 0) return '';
  return table([[head, 'EVENTS'], ...counted.map(({ name, events }) => [visible(name), String(events)])]);
}

/** The warning about a range that lacks events, and the order of table rows. */
function previewText({ omissions = [], tableOrder = null, warnings = [] }: Partial<ReplayPreview>): string {
  return [
    ...warnings.map((warning) => `Warning: ${warning}`),
    ...(omissions.length === 0 ? [] : ['Warning: this replay is incomplete.']),
    ...omissions.map((omission) => `  ${omission}`),
    ...(tableOrder === null ? [] : [`Order of the rows from the table: ${tableOrder}`]),
  ]
    .map((line) => `${printable(line)}\n`)
    .join('');
}
