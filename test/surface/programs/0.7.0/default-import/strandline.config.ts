import { definePipeline, memoryOffsets } from 'strandline';
import { memorySource } from 'strandline/testing';
import Queue from 'queue';

const queue = new (Queue as any).default();

export default definePipeline({
  name: 'orders',
  source: memorySource([{ key: 'a', type: 'Paid' }]),
  offsets: memoryOffsets(),
  handle(event) {
    queue.add(event.key);
    process.kill(process.pid, 'SIGTERM');
  },
});
