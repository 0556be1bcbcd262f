import { postgres, type Source } from 'strandline';
import type { Driver } from '../driver.js';
import { outboxMapping } from '../outbox-mapping.js';
import { PUBLICATION } from './outbox.js';

export const postgresDriver: Driver = {
  source: (settings) =>
    withoutFinalRelease(
      postgres({
        url: settings.pipelineUrl,
        outbox: outboxMapping(settings),
        slot: settings.reader,
        publication: PUBLICATION,
        create: false,
      }),
    ),
  // A pipeline has started when it streams.
  whenStreaming: () => Promise.resolve(),
  connectWriter: async (url) => (await import('./postgres-writer.js')).connectWriter(url),
};

/**
 * After its last write, a stopping pipeline reads the log to its end for `pg_upgrade`. Behind a backlog that end lies after all
 * that earlier lanes wrote, so the step would take seconds that depend on those lanes.
 */
function withoutFinalRelease(source: Source): Source {
  return Object.assign(source, { needsFinalRelease: () => Promise.resolve(false) });
}
