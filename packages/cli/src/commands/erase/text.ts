import { pasteable, strandline } from '@strandline/core/remedy';
import { shortKey, type ErasedPipeline, type EraseReport } from '@strandline/pipeline';
import { amount, printable, printableLines, visible } from '../../output/text.js';

/** The ids that the text names. It names every key, because the operator confirms those. */
const SHOWN_IDS = 20;

/** Gives the commands in the remedies the flags with which this one was called. */
export function withInvocation(report: EraseReport): EraseReport {
  return { ...report, remains: report.remains.map((one) => pasteable(one, one.pipeline ?? undefined)) };
}

export function planText({
  keys,
  unknownKeys,
  prunedKeys,
  ids,
  rows,
  largeObjects,
  pipelines,
}: EraseReport): string {
  const pruned = new Set(prunedKeys);
  const more = ids.length > SHOWN_IDS ? `, and ${String(ids.length - SHOWN_IDS)} more` : '';
  const objects = largeObjects === 0 ? '' : `, ${amount(largeObjects, 'large object')}`;
  const lines = [
    `${amount(ids.length, 'event')}${ids.length === 0 ? '' : ':'} ${printable(ids.slice(0, SHOWN_IDS).join(', '))}${more}`.trimEnd(),
    ...keys.map(
      ({ key, events }) =>
        `key ${keyText(key)}: ${amount(events, 'event')}${pruned.has(key) ? ', and perhaps older ones that were pruned' : ''}`,
    ),
    ...unknownKeys.map((key) => `key ${keyText(key)}: unknown, and left out`),
    `outbox: ${amount(rows, 'row')}${objects}`,
    ...pipelines.flatMap((one) => pipelineLines(one, pruned.size > 0)),
  ];
  return `${lines.join('\n  ')}\n`;
}

function pipelineLines(
  { name, entries, deadLetters, delivered, mayHaveDelivered, mayLackKeys, rebuild }: ErasedPipeline,
  hasPruned: boolean,
): string[] {
  const [sure, unsure] = [delivered.length, mayHaveDelivered.length];
  const deliveries = [
    ...(sure === 0 ? [] : [`delivered ${amount(sure, 'event')}, so its destination has copies`]),
    ...(unsure === 0 ? [] : [`cannot tell whether ${amount(unsure, 'event')} reached its destination`]),
    ...(hasPruned ? ['cannot tell whether pruned events reached its destination'] : []),
  ];
  return [
    `pipeline ${name}: ${String(entries)} in the history, ${amount(deadLetters, 'dead letter')}`,
    ...(deliveries.length === 0 ? ['no event reached its destination'] : deliveries).map(
      (line) => `  ${line}`,
    ),
    ...(mayLackKeys ? ['  cannot tell which keys it gave the older events'] : []),
    ...(rebuild === null
      ? []
      : [
          `  then clears and rebuilds ${amount(rebuild.keys.length, 'key')}: ${rebuild.keys.map(keyText).join(', ')}`,
        ]),
  ];
}

export function question({ ids, keys }: EraseReport): string {
  const [only] = keys.length === 1 ? keys : [];
  const whose = only === undefined ? amount(keys.length, 'key') : `the key ${keyText(only.key)}`;
  return `Erase ${amount(ids.length, 'event')} of ${whose}? This cannot be undone.`;
}

export function resultText(
  report: EraseReport,
  pipeline: string,
  { dryRun, isAbbreviated }: { readonly dryRun: boolean; readonly isAbbreviated: boolean },
): string {
  const { keys, unknownKeys, ids, pipelines, remains, statements } = report;
  const where = `no event in the outbox, the history or the dead letters of the pipeline ${pipeline}`;
  if (keys.length === 0)
    return `${unknownKeys.length === 1 ? 'The key has' : 'The keys have'} ${where}, so nothing was erased. Write a key exactly as its events have it.\n`;
  if (dryRun) return `${planText(report)}Dry run: nothing was erased.\n`;
  const events = amount(ids.length, 'event');
  const lines = [
    remains.length === 0
      ? `Erased ${events}.`
      : `Recorded ${events} as erased, but the erasure is not complete.`,
    ...pipelines.flatMap(({ name, rebuild }) =>
      rebuild?.state === 'completed'
        ? `Rebuilt ${amount(rebuild.keys.length, 'key')} of the pipeline ${name}.`
        : [],
    ),
    ...unknownKeys.map(
      (key) => `The key ${keyText(key)} has ${where}. Write it exactly as its events have it.`,
    ),
    ...remains.flatMap(({ pipeline: name, problem, remedy }) =>
      printableLines(`${name === null ? '' : `pipeline ${name}: `}${problem} ${remedy}`.trimEnd()).map(
        (line, index) => (index === 0 ? '- ' : '  ') + line,
      ),
    ),
    ...(statements.length === 0
      ? []
      : ['Run as a privileged user, in this order:', ...statements.map((one) => `  ${one}`)]),
    ...(remains.length === 0
      ? []
      : [
          `Afterwards run ${isAbbreviated ? eraseCommand(report, pipeline) : 'this command again'}, which continues and confirms the erasure.`,
        ]),
  ];
  return `${lines.join('\n')}\n`;
}

/** It has the full keys. An erased key is no longer stored, so nothing could expand its abbreviation a second time. */
function eraseCommand({ keys }: EraseReport, pipeline: string): string {
  const flags = keys.flatMap(({ key }) => (key.startsWith('-') ? `--key=${key}` : ['--key', key]));
  return pasteable(strandline('erase', ...flags), pipeline).remedy;
}

function keyText(key: string): string {
  return visible(shortKey(key));
}
