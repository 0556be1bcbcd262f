import type { MissingRow, RepairReport, VerifyReport } from '@strandline/pipeline';
import { amount, printable, table } from '../../output/text.js';

export function rowText({ id, key, type, undeliverable }: MissingRow): string {
  const fields = [
    `id=${id}`,
    ...(key === null ? [] : [`key=${key}`]),
    ...(type === null ? [] : [`type=${type}`]),
  ];
  if (undeliverable !== null) fields.push(`undeliverable=${undeliverable}`);
  return `missing  ${fields.map(printable).join('  ')}\n`;
}

export function reportText(pipeline: string, report: VerifyReport): string {
  const { gap, missing, undeliverable, reformatted } = report;
  const counts: readonly (readonly [number, string])[] = [
    [report.delivered, 'delivered'],
    [report.deadLetters, 'stored as dead letters'],
    [report.pending, 'still to be delivered by the pipeline'],
    [
      report.preexisting,
      `not checked: already in the table at ${report.preexistingAt}, and older than the history or excluded by snapshotWhere`,
    ],
    [report.unknown, 'not checked: their ids have changed'],
  ];
  const shown = [
    ...counts.filter(([count], index) => count > 0 || index === 0),
    [missing, 'missing'] as const,
  ];
  const notes = [
    'Parked and skipped events count as delivered; strandline dead-letters list shows them. Filtered and discarded events count too.',
    'Rows that have been deleted from the table cannot be checked.',
    ...(reformatted === undefined ? [] : [`Accepted ${amount(reformatted.accepted, 'reformatted row')}.`]),
    ...(reformatted === undefined || reformatted.refused === 0
      ? []
      : [
          `Refused ${amount(reformatted.refused, 'changed row')}: the id was reused, the log since has had a gap, the pipeline has not caught up, or the payload is not JSON.`,
        ]),
    ...(gap === null
      ? []
      : [`The log has a gap after the saved offset (${gap.code}). ${printable(gap.problem)}`]),
    ...(missing === 0
      ? []
      : [
          `The commit order of missing rows is unknown. They are listed and repaired in the order of ${printable(report.order)}.`,
        ]),
    ...(undeliverable === 0
      ? []
      : [`A repair skips ${amount(undeliverable, 'undeliverable row')}. Correct or delete each of them.`]),
  ];
  return (
    `${pipeline}: ${amount(report.rows, 'row')} in ${printable(report.table)}\n` +
    table(shown.map(([count, meaning]) => ['', String(count), meaning])) +
    `${notes.join('\n')}\n`
  );
}

export function adviceText({ gap, missing, undeliverable, doubts }: VerifyReport): string {
  if (gap === null && missing === undeliverable) return doubtsText(doubts);
  return `${doubts.map(({ problem }) => `${problem}\n`).join('')}Stop the pipeline, run \`strandline verify --repair\`, and start it again.\n`;
}

export function risksText({ risks }: VerifyReport): string {
  return `The repair has risks:\n${risks.map((risk) => `  ${printable(risk)}\n`).join('')}`;
}

function doubtsText(doubts: VerifyReport['doubts']): string {
  if (doubts.length === 0) return '';
  const problems = doubts.map(({ problem }) => `  ${problem}\n`).join('');
  // The problem of hidden tables has its own remedy, and cannot be accepted.
  const advice = doubts.every(({ code }) => code === 'hidden-tables')
    ? ''
    : 'Check your own records, then run `strandline verify --accept`.\n';
  return `Cannot tell whether every event was delivered:\n${problems}${advice}`;
}

const UNFINISHED: Readonly<Record<Exclude<RepairReport['state'], 'completed'>, string>> = {
  interrupted: 'The repair was interrupted.',
  paused:
    'The pipeline is paused, or an unfinished replay holds all keys; `strandline status` says which. Resume the pipeline, or run that replay or rebuild again.',
  blocked:
    'The remaining rows wait for keys that are held or have failed; release them, or correct the handler. If an unfinished rebuild holds them, run it again instead.',
};

export function repairText({ found, rows, settled, state, doubts }: RepairReport): string {
  if (state !== 'completed')
    return `Repaired ${String(settled)} of ${amount(rows, 'row')}. ${UNFINISHED[state]} Then run the same command, or start the pipeline.\n`;
  if (rows === 0 && found.gap === null) return `Nothing to repair.\n${doubtsText(doubts)}`;
  const late =
    found.gap !== null && rows > found.missing
      ? ', including those committed before the log was restarted'
      : '';
  return (
    `Repaired ${amount(rows, 'row')}${late}, in the order of ${printable(found.order)}. ` +
    'Any that failed, or whose key is parked, are dead letters.\nStart the pipeline to continue with live events.\n' +
    doubtsText(doubts)
  );
}
