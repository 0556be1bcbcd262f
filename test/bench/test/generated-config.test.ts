import { runInNewContext } from 'node:vm';
import { deadLetters, memoryOffsets, mysql, postgres, type PipelineOptions } from 'strandline';
import { expect, test } from 'vitest';
import { configText } from '../../../packages/cli/src/init/config-text.js';
import { chooseOnGap } from '../../../packages/cli/src/init/guess/on-gap.js';
import { withDefaults } from '../../../packages/delivery/src/config/defaults.js';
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
    const { deadLetters: store, ...config } = withDefaults(options);
    const { name, defaults, source, offsets } = options;
    const handle: unknown = expect.any(Function);
    expect(config).toEqual({ name, defaults, source, offsets, handle, ...GENERATED });
    const benchmarked = generatedStore(url);
    expect(store).toMatchObject({ name: deadLetters(benchmarked).name, schema: benchmarked.schema });
  },
);
