import type { Problem } from '../support/problem-codes.js';
import type { InstanceDetails } from './instance-details.js';
import { problem } from './problem-text.js';

const GAP = 'the log has a gap, or the server has changed';

type Progress = Pick<InstanceDetails, 'compared' | 'waitsFor'>;

export function repairProblem({ compared = 0, waitsFor }: Progress): Problem {
  if (waitsFor !== undefined) return awaitsTransaction('REPAIRING', `${GAP}; the repair`, waitsFor);
  const read = compared === 0 ? '' : ` (${String(compared)} rows and entries read)`;
  return problem('REPAIRING', `${GAP}; comparing the outbox with the history${read}`);
}

/** @param subject what waits */
export function awaitsTransaction(
  code: Problem['code'],
  subject: string,
  { name, remedy }: NonNullable<Progress['waitsFor']>,
): Problem {
  return problem(code, `${subject} waits for ${name}`, {
    action: remedy,
    causeCode: 'PIPELINE_OPEN_TRANSACTION',
  });
}
