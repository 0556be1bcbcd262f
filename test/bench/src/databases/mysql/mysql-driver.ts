import { mysql } from 'strandline';
import type { Driver } from '../driver.js';
import { outboxMapping } from '../outbox-mapping.js';

export const mysqlDriver: Driver = {
  source: (settings) =>
    mysql({
      url: settings.pipelineUrl,
      outbox: outboxMapping(settings),
      start: 'earliest',
    }),
  whenStreaming: async () => (await import('./when-streaming.js')).whenStreaming(),
  connectWriter: async (url) => (await import('./mysql-writer.js')).connectWriter(url),
};
