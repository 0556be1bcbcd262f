import { ownDatabaseOf } from '@strandline/mysql/setup';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { configText } from '../../../packages/cli/src/init/config-text.js';
import { chooseOnGap } from '../../../packages/cli/src/init/guess/on-gap.js';
import { GENERATED, generatedStore } from '../src/readers/generated-config.js';

const CHOICE: Parameters<typeof chooseOnGap>[0] = {
  name: 'shop',
  table: { schema: 'public', name: 'outbox' },
  create: true,
  mapping: { id: 'id', key: ['key'], type: 'type', payload: 'payload', headers: null },
  start: 'now',
  role: 'strandline',
  deadLetters: true,
};

test.each([
  ['postgres', 'start'],
  ['mysql', 'firstStart'],
] as const)('the benchmark runs the options that init writes for %s', (flavour, start) => {
  const url = `${flavour}://127.0.0.1/shop`;
  const text = configText({
    flavour,
    choice: CHOICE,
    offsets: { redis: 'redis://127.0.0.1' },
    storeSchema: flavour === 'postgres' ? 'strandline' : ownDatabaseOf('shop'),
    webhook: false,
    key: { why: 'is the key', alternatives: [] },
    onGap: chooseOnGap(CHOICE, []),
  });
  const argument = (options: unknown): unknown => options;
  const config: unknown = runInNewContext(text.replace(/^import .*/, '').replace('export default', ''), {
    env: () => url,
    definePipeline: argument,
    deadLetters: argument,
    redisOffsets: Object.keys,
    [flavour]: Object.keys,
  });
  expect(config).toEqual({
    name: 'shop',
    source: ['url', 'outbox', start],
    offsets: ['url'],
    deadLetters: generatedStore(url),
    ...GENERATED,
    handle: expect.any(Function) as unknown,
  });
});
