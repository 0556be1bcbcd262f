import type { LogReader, ReadOptions, SourceBatch } from '@strandline/core';
import { overlay } from '@strandline/delivery';
import type { Restorer } from '../../history/restore.js';

/**
 * The log has an undeliverable row as it was inserted, whatever has been corrected since. This reader maps such an
 * event again, as a retry of its dead letter does, so that a replay gets the corrected event, as the live handler did.
 * It closes the restorer when it is closed.
 */
export function withCorrections(reader: LogReader, restorer: Restorer): LogReader {
  const close = async (): Promise<void> => {
    await Promise.all([reader.close(), restorer.close()]);
  };
  async function* read(options?: ReadOptions): AsyncGenerator<SourceBatch> {
    for await (const { events, passed } of reader.read(options)) {
      let rest = events;
      do {
        const page = await restorer.corrected(rest);
        rest = rest.slice(page.length);
        yield { events: page, passed: rest.length === 0 ? passed : null };
      } while (rest.length > 0);
    }
  }
  return overlay(reader, { read, close, [Symbol.asyncDispose]: close });
}
