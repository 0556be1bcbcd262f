import { failWith, StrandlineError, type DiagnosisRequest, type Logger } from '@strandline/core';
import { expect, test } from 'vitest';
import { dryStart, endDryRun, type StartRequest } from '../src/diagnose/dry-start.js';

const silent = (): void => undefined;
const log: Logger = { debug: silent, info: silent, warn: silent, error: silent, child: () => log };

/** Each load returns the next of these watermarks, and then the last one. */
function request(...watermarks: string[]): DiagnosisRequest {
  const rest = { identity: {}, completed: [], epoch: 1, revision: 1, savedAt: '2026-01-01T00:00:00.000Z' };
  const next = (): string => (watermarks.length > 1 ? watermarks.shift() : watermarks[0]) ?? '';
  return {
    pipeline: 'orders',
    offset: null,
    lag: null,
    signal: new AbortController().signal,
    log,
    start: {
      load: () => Promise.resolve({ ...rest, watermark: next() }),
      hasRun: () => false,
      judge: (error) => Promise.resolve(failWith(error)),
    },
  };
}

/** A source whose log begins at position 5. */
async function open(start: StartRequest): Promise<void> {
  if (Number((await start.load())?.watermark) < 5)
    throw new StrandlineError('PURGED', 'It is gone.', 'Repair.');
  endDryRun(start);
}

test('the check passes if a running owner has moved the offset during it', async () => {
  expect((await dryStart(request('4', '6'), open)).verdict).toMatchObject({
    result: 'pass',
    found: 'a start would resume at 6',
  });
});

test.each([
  ['stays', ['4']],
  ['moves, but remains behind the log', ['0', '1', '1', '2', '2', '3']],
])('an offset that %s fails with the error of the start', async (_, watermarks) => {
  expect(await dryStart(request(...watermarks), open)).toEqual({
    code: 'PURGED',
    verdict: { result: 'fail', found: 'PURGED: It is gone.', remedy: 'Repair.', causeCode: 'PURGED' },
  });
});

test('a check that could not be made is a warning', async () => {
  const { verdict } = await dryStart(request('6'), () => Promise.reject(new Error('no free slot')));
  expect(verdict).toMatchObject({ result: 'warn', found: 'could not be checked: no free slot' });
});
