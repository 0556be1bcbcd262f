import type { MissingRow, RepairReport, VerifyReport } from '@strandline/pipeline';
import { amount, commandHint, printable, table } from '../../output/text.js';

export function rowText({ id, key, type, undeliverable, changed }: MissingRow): string {
  const fields = [
    `id=${id}`,
    ...(key === null ? [] : [`key=${key}`]),
    ...(type === null ? [] : [`type=${type}`]),
  ];
  if (undeliverable !== null) fields.push(`undeliverable=${undeliverable}`);
  if (changed === true) fields.push('changed');
  return `missing  ${fields.map(printable).join('  ')}\n`;
}

export function reportText(pipeline: string, report: VerifyReport): string {
  const { missing, undeliverable, reformatted, uncompared, parked = 0, skipped = 0 } = report;
  const accepted = (report.accepted ?? []).map(({ problem }) => `Accepted: ${printable(problem)}\n`).join('');
  if (uncompared !== undefined) return `${accepted}No row was compared. ${printable(uncompared)}\n`;
  const counts: readonly (readonly [number, string])[] = [
    // The comparison reads only the ids of settled events, so it cannot tell these apart.
    [
      Math.max(0, report.delivered + report.deadLetters - parked - skipped),
      'delivered, ignored, filtered or discarded',
    ],
    [parked, `parked, and not delivered yet: see ${commandHint(pipeline, 'dead-letters', 'list')}`],
    [skipped, 'skipped, and kept as dead letters'],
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
    'Rows that have been deleted from the table cannot be checked.',
    ...(reformatted === undefined ? [] : [`Accepted ${amount(reformatted.accepted, 'reformatted row')}.`]),
    ...(reformatted === undefined || reformatted.refused === 0
      ? []
      : [
          `Refused ${amount(reformatted.refused, 'changed row')}: the id was reused, the log since has had a gap, the pipeline has not caught up, or the payload is not JSON.`,
        ]),
    ...causeText(report),
    ...(missing === 0 ? [] : [`Missing rows are listed and repaired in the order of ${report.order}.`]),
    ...(undeliverable === 0
      ? []
      : [`A repair skips ${amount(undeliverable, 'undeliverable row')}. Correct or delete each of them.`]),
  ];
  return (
    `${pipeline}: ${amount(report.rows, 'row')} in ${printable(report.table)}\n` +
    table(shown.map(([count, meaning]) => ['', String(count), meaning])) +
    `${notes.map(printable).join('\n')}\n${accepted}`
  );
}

function causeText({ gap, causeCode = gap?.code }: VerifyReport): string[] {
  if (gap === null) return causeCode === undefined ? [] : [`A start stops with ${causeCode}.`];
  const cause = causeCode === gap.code ? '' : `, caused by ${String(causeCode)}`;
  return [`The log has a gap after the saved offset (${gap.code}${cause}). ${gap.problem}`];
}

export function adviceText(report: VerifyReport): string {
  const { gap, missing, undeliverable, doubts, remedy = '' } = report;
  if (gap === null && missing === undeliverable) return doubtsText(report);
  // The risks come before the advice, because some of them need a step before the repair.
  const risks = report.risks.length === 0 ? '' : risksText(report);
  return `${doubts.map(({ problem }) => `${printable(problem)}\n`).join('')}${risks}${remedy}\n`;
}

export function risksText({ risks }: VerifyReport): string {
  return `The repair has risks:\n${risks.map((risk) => `  ${printable(risk)}\n`).join('')}`;
}

function doubtsText({ doubts, remedy }: Pick<VerifyReport, 'doubts' | 'remedy'>): string {
  if (doubts.length === 0) return '';
  const problems = doubts.map(({ problem }) => `  ${printable(problem)}\n`).join('');
  return `Cannot tell whether every event was delivered:\n${problems}${remedy === undefined ? '' : `${remedy}\n`}`;
}

export function repairText(report: RepairReport): string {
  const {
    found,
    rows,
    settled,
    state,
    remedy = 'Run the same command again, or start the pipeline.',
  } = report;
  if (state !== 'completed') return `Repaired ${String(settled)} of ${amount(rows, 'row')}. ${remedy}\n`;
  if (rows === 0 && found.gap === null) return `Nothing to repair.\n${doubtsText(report)}`;
  const late =
    found.gap !== null && rows > found.missing
      ? ', including those committed before the log was restarted'
      : '';
  return (
    `Repaired ${amount(rows, 'row')}${late}, in the order of ${printable(found.order)}. ` +
    'Any that failed, or whose key is parked, are dead letters.\nStart the pipeline to continue with live events.\n' +
    doubtsText(report)
  );
}
