import { compareIdentities, parseIdentity, type Offset, type SourceIdentity } from '@strandline/core';
import { isSameLog } from '../checkpoint/log-relation.js';
import { progressOf } from '../checkpoint/progress.js';
import { fenceOf, formerAddresses } from '../support/fence.js';
import { decodeProgress, isOfReplay, ownersOf, recordsOf, withRecords } from '../support/progress.js';
import type { Decision } from './decide.js';
import { databaseIn, placeOf } from './place.js';
import { joinName, splitName } from './scope.js';
import type { Surroundings } from './surroundings.js';

/**
 * The part of a confirmed move that is in the offset store. The offset keeps its name and its positions, so the next start checks this
 * server's log as after any failover. It may be repeated.
 */
export async function moveOffset(around: Surroundings, decision: Decision, scope: string): Promise<void> {
  const { offsets, request } = around;
  const name = joinName(around.name, scope);
  await goBack(around, decision, name);
  await restartReplays(around, decision, scope);
  for (let saved = await offsets.load(name); saved !== null; saved = await offsets.load(name)) {
    // The claim raises the epoch, which must not make an old move look new.
    const marked = progressOf(saved, decision.stored.owner).saved ?? saved;
    if (await assign(around, decision, name, marked)) return;
    request.signal.throwIfAborted();
  }
}

/**
 * Writes this address into the offset, and fences the former ones. A claim alone would not last. The former owner starts over at once, and
 * a claim that it has prepared from the same revision would put its own address back. A commit therefore follows, after which such a
 * claim keeps the identity, and its process finds itself fenced.
 */
async function assign(
  { offsets }: Surroundings,
  { here, record }: Decision,
  name: string,
  saved: Offset,
): Promise<boolean> {
  const moved = ({ identity }: Offset): SourceIdentity => {
    const { ownerAddress, ownerServer, fencedServer } = recordsOf(identity);
    const former = [...formerAddresses(identity), ...(record.addresses ?? []), ownerAddress ?? here.address];
    return withRecords(identity, {
      ownerAddress: here.address,
      ownerServer: here.runningServer,
      ...fenceOf(former, here.address),
      fencedServer: ownerServer === here.runningServer ? fencedServer : ownerServer,
    });
  };
  const claimed = await offsets.claim(
    name,
    { identity: moved(saved), watermark: saved.watermark },
    saved.revision,
  );
  // A revision would pass an operator's offset off as one that an owner has reached.
  if (!decodeProgress(claimed).isCommitted) return recordsOf(claimed.identity).ownerAddress === here.address;
  const [revision, savedAt] = [claimed.revision + 1, new Date().toISOString()];
  return (
    (await offsets.commit(name, { ...claimed, identity: moved(claimed), revision, savedAt })) === 'saved'
  );
}

/**
 * In a database that the pipeline had left, the offset's positions are those of another log. The offset from before that move has the
 * settled ranges, unless an operator has replaced another one since. The checkpoint then applies.
 */
async function goBack({ offsets }: Surroundings, { here, stored }: Decision, name: string): Promise<void> {
  const checkpoint = stored.owner?.checkpoint;
  if (!checkpoint || (await here.relate(placeOf(checkpoint).seed)) !== 'same') return;
  const saved = await offsets.load(name);
  if (saved === null || (await here.relate(placeOf(saved).seed)) === 'same') return;
  const before = (await offsets.replaced(name))?.offset;
  const holds =
    before &&
    recordsOf(before.identity).checkpoint === checkpoint.id &&
    (await here.relate(placeOf(before).seed)) === 'same';
  const { identity, watermark, completed } = holds ? before : { ...checkpoint, completed: [] };
  const records = { ...ownersOf(saved.identity), checkpoint: checkpoint.id };
  const back = { identity: withRecords(identity, records), watermark, completed };
  // A process there may still be saving it.
  for (let read: Offset | null = saved; (await offsets.replace(name, read, back)) === 'changed';)
    read = await offsets.load(name);
}

/**
 * A replay starts over by itself on another server, which may lack its effects. It could not tell that from a dump on the same server.
 * Only a slot that was kept shows that the database was merely renamed.
 */
async function restartReplays(
  { name, offsets }: Surroundings,
  { here, stored }: Decision,
  scope: string,
): Promise<void> {
  const [before, { identity }] = [stored.owner?.checkpoint?.identity, here.seed];
  if (before === undefined || databaseIn(before) === databaseIn(identity)) return;
  const now = (await offsets.load(joinName(name, scope)))?.identity ?? identity;
  const keepsSlot =
    parseIdentity(now).slot !== undefined && compareIdentities(before, now, 'slot') === 'same';
  if (keepsSlot || compareIdentities(before, identity, 'cluster', 'server') !== 'same') return;
  for (const { pipeline, offset } of await offsets.list()) {
    const isOfBefore =
      isSameLog(offset.identity, before, 'same') && databaseIn(offset.identity) === databaseIn(before);
    if (splitName(pipeline).scope === scope && isOfReplay(offset.identity) && isOfBefore)
      await offsets.remove?.(pipeline);
  }
}
