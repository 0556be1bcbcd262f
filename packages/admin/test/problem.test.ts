import { advise, strandline, StrandlineError } from '@strandline/core';
import { expect, test } from 'vitest';
import { problemOf } from '../src/api/problem.js';

test.each([
  ['PIPELINE_KEY_UNKNOWN', 404],
  ['ADMIN_NOT_FOUND', 404],
  ['PIPELINE_CONTROL', 400],
  ['REPLAY_CONFIG', 400],
  ['PIPELINE_NOT_OWNER', 409],
  ['PIPELINE_KEY_BUSY', 409],
  ['REPLAY_TAKEN', 409],
  ['REPLAY_BUSY', 409],
  ['PIPELINE_IDENTITY', 409],
  ['OFFSETS_UNAVAILABLE', 503],
  ['LETTERS_UNAVAILABLE', 503],
  ['OFFSETS_CORRUPT', 500],
] as const)('%s has status %i', (code, status) => {
  expect(problemOf(new StrandlineError(code, 'It is so.', 'Do that.'))).toEqual({
    status,
    problem: { code, problem: 'It is so.', remedy: 'Do that.' },
  });
});

test("an error's commands name the pipeline, and its cause code is kept", () => {
  const error = new StrandlineError('A', 'It is so.', advise`Run ${strandline('doctor')}.`, {
    causeCode: 'B',
  });
  expect(problemOf(error, 'shop').problem).toEqual({
    code: 'A',
    causeCode: 'B',
    problem: 'It is so.',
    remedy: 'Run `strandline doctor --pipeline shop`.',
    commands: [{ args: ['doctor', '--pipeline', 'shop'], when: null, givesUp: 0 }],
  });
});

test('a transient error has status 503, and the text of an unknown error is withheld', () => {
  expect(problemOf(new StrandlineError('PG_CONNECT', 'Away.', 'Wait.', { transient: true })).status).toBe(
    503,
  );
  const foreign = problemOf(new Error('password hunter2'));
  expect(foreign).toMatchObject({ status: 500, problem: { code: 'ADMIN_UNEXPECTED' } });
  expect(JSON.stringify(foreign)).not.toContain('hunter2');
  expect(problemOf(null).status).toBe(500);
});
