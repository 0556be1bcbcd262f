import type { DbaOutcome } from './run.js';

export function hasFindings({ steps }: DbaOutcome): boolean {
  return steps.some(({ findings }) => findings.length > 0);
}

/** A line for each step. After a finding, also the end of the pipeline's log and the command that repeats the round. */
export function dbaText(outcome: DbaOutcome): string {
  const { seed, database, gtid } = outcome.plan;
  const lines = [
    `${database}${database === 'postgres' ? '' : ` (gtid ${gtid ? 'on' : 'off'})`}, seed ${seed}: ${outcome.deliveries} deliveries`,
  ];
  for (const { operation, pipeline, stop, findings } of outcome.steps) {
    const result = findings.length > 0 ? 'FAILED' : (stop ?? 'every row delivered');
    lines.push(
      `  ${operation} while ${pipeline}: ${result}`,
      ...findings.slice(0, 10).map((text) => `    ${text}`),
    );
  }
  if (hasFindings(outcome))
    lines.push(
      ...outcome.log.slice(-10),
      `npm run chaos -- --dba --rounds 1 --seed ${seed} --database ${database}`,
    );
  return lines.join('\n');
}
