import { afterAll, beforeAll, expect, test } from 'vitest';
import { INSTALL_TIMEOUT, Project } from '../packaging/package/project.js';
import { Failure } from './failure.js';
import { FAULTS, putIn, type Fault } from './faults.js';
import { givenPlan } from './plans.js';
import { play, shorten } from './play.js';
import { formatSequence, parseSequence } from './sequence.js';
import { Releases } from '../shared/releases.js';

const releases = new Releases();
beforeAll(() => releases.modules('current').then(() => undefined), INSTALL_TIMEOUT);
afterAll(() => releases[Symbol.asyncDispose]());

async function withFault(copy: Project, fault: Fault): Promise<Pick<Releases, 'modules'>> {
  await copy.run('cp', ['-RP', await releases.modules('current'), 'node_modules']);
  putIn(copy.file('node_modules'), fault);
  return { modules: () => Promise.resolve(copy.file('node_modules')) };
}

test.each(FAULTS)('the year fails if $name', { timeout: 900_000 }, async (fault) => {
  await using copy = new Project();
  const { error, transcript } = await play(
    givenPlan(parseSequence(fault.sequence)),
    await withFault(copy, fault),
  );
  expect(error, transcript.toString()).toBeInstanceOf(Failure);
  expect(error?.message, transcript.toString()).toMatch(fault.caughtAs);
});

test('a failing sequence loses the step that it does not need', { timeout: 900_000 }, async () => {
  await using copy = new Project();
  const fault =
    FAULTS.find(({ sequence }) => sequence.startsWith('mariadb')) ?? expect.fail('It has no fault.');
  const faulty = await withFault(copy, fault);
  const longer = parseSequence(fault.sequence.replace(': ', ': deploy(staging,stop) '));
  const { sequence } = await shorten(await play(givenPlan(longer), faulty), faulty);
  expect(formatSequence(sequence)).toBe(fault.sequence);
});
