import { definePipeline, memoryOffsets, route } from 'strandline';
import { memorySource } from 'strandline/testing';
import { z } from 'zod';
import { Orders, registered } from '@/orders';

const schemas = { Paid: z.object({ cents: z.number() }) };
const base: Omit<Parameters<typeof definePipeline>[0], 'batch' | 'threads'> = {
  name: 'orders',
  source: memorySource([{ key: 'a', type: 'Paid', payload: { cents: 450 } }]),
  offsets: memoryOffsets(),
  onMistake: 'fail',
};

export default definePipeline({
  ...base,
  handle: undefined,
  load: () => ({
    handle: route(
      {
        Paid({ key, payload }) {
          for (const method of registered) method.call(new Orders(), key, payload.cents);
          process.kill(process.pid, 'SIGTERM');
        },
      },
      { schemas, unknown: 'fail' },
    ),
    close: () => console.log('closed'),
  }),
});
