import { databaseOf, type LogReaderRequest, type Offset, type SourceIdentity } from '@strandline/core';
import { isOtherLog } from '../checkpoint/log-relation.js';
import type { PipelineConfig } from '../config/config.js';
import { decodeProgress, recordsOf, withRecords } from '../support/progress.js';
import { StoredRefusal } from './stored-refusal.js';

/**
 * Assigns the offset to this config's address, and fences the owner behind another one. The positions stay as they are, so the next
 * start checks this server as after any failover. It may be repeated.
 *
 * A claim alone would not last. The former owner starts over at once, and a claim that it has prepared from the same revision would put its
 * own address back. A commit therefore follows, after which such a claim keeps the identity, and its process finds itself named as fenced.
 */
export async function declareFailover(
  config: PipelineConfig,
  request: Omit<LogReaderRequest, 'from'>,
): Promise<void> {
  const { name, source, offsets } = config;
  const database = databaseOf(source);
  const [address, server] = [database?.address, await database?.runningServer?.(request)];
  if (address === undefined) return;
  const { identity: log } = await source.inspect(request);
  const isElsewhere = ({ identity }: Offset): boolean => {
    const { ownerAddress, ownerServer } = recordsOf(identity);
    // No failover leads to an unrelated log.
    return ownerAddress !== address && ownerServer !== server && !isOtherLog(log, identity);
  };
  const declared = (offset: Offset): SourceIdentity => {
    if (!isElsewhere(offset)) return offset.identity;
    const { ownerAddress: fencedAddress, ownerServer: fencedServer } = recordsOf(offset.identity);
    const records = { ownerAddress: address, ownerServer: server, fencedAddress, fencedServer };
    return withRecords(offset.identity, records);
  };
  const assign = async (saved: Offset): Promise<boolean> => {
    const seed = { identity: declared(saved), watermark: saved.watermark };
    const claimed = await offsets.claim(name, seed, saved.revision);
    // A revision would pass an operator's offset off as one that an owner has reached.
    if (!decodeProgress(claimed).isCommitted) return !isElsewhere(claimed);
    const [revision, savedAt] = [claimed.revision + 1, new Date().toISOString()];
    const next = { ...claimed, identity: declared(claimed), revision, savedAt };
    return (await offsets.commit(name, next)) === 'saved';
  };
  let saved = await offsets.load(name);
  if (saved !== null && isElsewhere(saved)) {
    const former = recordsOf(saved.identity).ownerAddress;
    while (saved !== null && !(await assign(saved))) {
      request.signal.throwIfAborted();
      saved = await offsets.load(name);
    }
    request.log.warn({ address, former }, 'Declared a failover. The former owner is fenced.');
  }
  await new StoredRefusal(config, address, 'offset').lift();
  await new StoredRefusal(config, address, 'former offset').lift();
}
