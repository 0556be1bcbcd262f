import { advise, StrandlineError, strandline, type InstanceReport } from '@strandline/core';
import { expect, test } from 'vitest';
import { readInstanceDetails } from '../../src/status/instance-details.js';
import { NO_DETAILS } from '../../src/status/observer.js';
import { problemsOf } from '../../src/status/problems.js';
import { faultOf } from '../../src/status/reported-error.js';

const FAILED = {
  name: 'orders',
  state: 'failed',
  owned: false,
  notOpened: null,
  offsetsReached: true,
} as const;

/** The problem of a failed process, from a report that has only its fault. */
function problemFor(error: unknown) {
  const stored: InstanceReport['details'] = { ...NO_DETAILS, ...faultOf(error) };
  const [problem] = problemsOf({ ...FAILED, details: readInstanceDetails(stored) });
  expect(JSON.stringify(problem)).not.toContain('ada');
  return problem;
}

test("a report has a failure's whole remedy", () => {
  const sql = 'create table a (b int);\n'.repeat(500);
  const remedy = advise`${sql}Then run ${strandline('verify', '--repair')}.`;
  expect(problemFor(new StrandlineError('A', 'Row ada is gone.', remedy, { causeCode: 'B' }))).toMatchObject({
    code: 'FAILED',
    causeCode: 'B',
    action: `${sql}Then run \`strandline verify --repair --pipeline orders\`.`,
    commands: [{ args: ['verify', '--repair', '--pipeline', 'orders'] }],
  });
});

test.each([
  ['is too long', new StrandlineError('A', 'It failed.', 'x'.repeat(70_000))],
  ['quotes a key', new StrandlineError('A', 'It failed.', 'Correct ada.', { key: 'ada' })],
  ["is not one of Strandline's", Object.assign(new Error('ada'), { code: 'A', remedy: 'ada' })],
])('a remedy that %s is left to the log', (_, error) => {
  expect(problemFor(error)?.action).toBe('Follow the remedy in its log, then restart it');
});
