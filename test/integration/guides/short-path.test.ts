import { startRedis } from '@strandline/servers';
import { expect, test } from 'vitest';
import { followExample } from './reader.js';

const timeout = 400_000;

test("the README's program runs as pasted", { timeout }, async () => {
  // Arguments of its own select a private server, on which the pipeline's name is free.
  await using redis = await startRedis({ args: ['--appendonly', 'yes'] });
  const replace = { 'redis://localhost:6379': redis.url };
  expect(await followExample('README.md', { afterFirstSteps: false, replace })).toBe(1);
});

test('the guides of the short path run one after the other in one project', { timeout }, async () => {
  const after = ['handlers', 'failures', 'effects-once', 'operating', 'projections'].map(
    (name) => `docs/guides/${name}.md`,
  );
  expect(await followExample('docs/guides/consumers.md', { after })).toBeGreaterThan(after.length);
});
