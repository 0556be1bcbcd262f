import { definePipeline, memoryOffsets } from 'strandline';
import { memorySource } from 'strandline/testing';

class Mailer {
  verb = 'mailed';
}

export default definePipeline({
  name: 'orders',
  source: memorySource([{ key: 'a', type: 'Paid' }]),
  offsets: memoryOffsets(),
  handle(event) {
    console.log(new Mailer().verb, event.key);
    process.kill(process.pid, 'SIGTERM');
  },
});
