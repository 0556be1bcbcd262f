import { afterAll, beforeAll, expect, test } from 'vitest';
import { INSTALL_TIMEOUT, Project } from '../packaging/package/project.js';
import { Failure } from './failure.js';
import { FAULTS, putIn } from './faults.js';
import { givenPlan } from './plans.js';
import { play } from './play.js';
import { parseSequence } from './sequence.js';
import { Releases } from './team/releases.js';

const releases = new Releases();
beforeAll(() => releases.modules('current').then(() => undefined), INSTALL_TIMEOUT);
afterAll(() => releases[Symbol.asyncDispose]());

test.each(FAULTS)('the year fails if $name', { timeout: 900_000 }, async (fault) => {
  await using copy = new Project();
  await copy.run('cp', ['-RP', await releases.modules('current'), 'node_modules']);
  putIn(copy.file('node_modules'), fault);
  const { error, transcript } = await play(givenPlan(parseSequence(fault.sequence)), {
    modules: () => Promise.resolve(copy.file('node_modules')),
  });
  expect(error, transcript.toString()).toBeInstanceOf(Failure);
  expect(error?.message, transcript.toString()).toMatch(fault.caughtAs);
});
