import { inspect } from 'node:util';
import { runPipeline } from 'strandline/testing';

function handle(event) {
  const printed = inspect(event, { customInspect: false }).includes('Paid');
  const copy = Object.create(event);
  copy.type = 'Audit';
  const labelled = Object.create(Object.getPrototypeOf(event));
  labelled.label = `${event.key}/${event.type}`;
  Object.setPrototypeOf(event, labelled);
  console.log(`printed ${printed}, copy ${copy.type}, original ${event.type}, label ${event.label}`);
}
const paid = { key: 'a', type: 'Paid' };
await runPipeline({ handle }, [paid, paid]);
