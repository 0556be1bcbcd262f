import { isMainThread } from 'node:worker_threads';
import { PermanentError, type OutboxEvent } from 'strandline';

export default (event: OutboxEvent): void => {
  if (!isMainThread) throw new PermanentError(`refused ${event.key} in a thread`);
};
