import type { IdentityRequest } from '@strandline/core';
import { unlessAborted } from '@strandline/core/timing';
import { expect, test } from 'vitest';
import type { Pipeline } from '../../src/api/pipeline.js';
import { offsetAt } from '../../../delivery/test/helpers/fixtures.js';
import { offsetHarness } from './offset-harness.js';

test.each<[string, 'compareIdentity' | 'inspect', (pipeline: Pipeline) => Promise<unknown>]>([
  ['pause', 'compareIdentity', ({ control }) => control.pause()],
  ['resume', 'compareIdentity', ({ control }) => control.resume()],
  ['hold', 'compareIdentity', ({ control }) => control.hold('a')],
  ['release', 'compareIdentity', ({ control }) => control.release('a')],
  ['retryAll', 'compareIdentity', (pipeline) => pipeline.retryAll()],
  ['offset.set', 'compareIdentity', ({ offset }) => offset.set('now')],
  ['bookmarks.delete', 'compareIdentity', ({ bookmarks }) => bookmarks.delete('a')],
  ['bookmarks.create', 'inspect', ({ bookmarks }) => bookmarks.create('a')],
  ['previewReplay', 'inspect', (pipeline) => pipeline.previewReplay({ from: 'earliest' })],
])('%s fails with PIPELINE_STATE when the pipeline stops during %s', async (_, method, command) => {
  const { pipeline, source } = offsetHarness(offsetAt(50));
  const asked: PromiseWithResolvers<void> = Promise.withResolvers();
  // The SQL sources reject with the signal's reason, too.
  Object.assign(source, {
    [method]: ({ signal }: Pick<IdentityRequest, 'signal'>) => {
      asked.resolve();
      return unlessAborted(new Promise(() => undefined), signal);
    },
  });
  const refused = expect(command(pipeline)).rejects.toMatchObject({ code: 'PIPELINE_STATE' });
  await asked.promise;
  await pipeline.stop();
  await refused;
});
