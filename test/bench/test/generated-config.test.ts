import { runInNewContext } from 'node:vm';
import { memoryOffsets, mysql, postgres, type PipelineOptions } from 'strandline';
import { expect, test } from 'vitest';
import { configText } from '../../../packages/cli/src/init/config-text.js';
import { chooseOnGap } from '../../../packages/cli/src/init/guess/on-gap.js';
import { GENERATED } from '../src/readers/generated-config.js';

const CHOICE: Parameters<typeof chooseOnGap>[0] = {
  name: 'shop',
  table: { schema: 'public', name: 'outbox' },
  create: true,
  mapping: { id: 'id', key: ['key'], type: 'type', payload: 'payload', headers: null },
  start: 'now',
  role: 'strandline',
  deadLetters: true,
};

test.each(['postgres', 'mysql'] as const)(
  'the benchmark runs the options that init writes for %s',
  (flavour) => {
    const url = `${flavour}://127.0.0.1/shop`;
    const text = configText({
      flavour,
      choice: CHOICE,
      offsets: { redis: 'redis://127.0.0.1' },
      webhook: false,
      key: { why: 'is the key', alternatives: [] },
      onGap: chooseOnGap(CHOICE, []),
    });
    const options = runInNewContext(text.replace(/^import .*/, '').replace('export default', ''), {
      env: () => url,
      definePipeline: (given: unknown) => given,
      redisOffsets: () => memoryOffsets(),
      postgres,
      mysql,
    }) as PipelineOptions;
    const { name, source, offsets } = options;
    const handle: unknown = expect.any(Function);
    expect({ ...options }).toEqual({ name, source, offsets, handle, ...GENERATED });
  },
);
