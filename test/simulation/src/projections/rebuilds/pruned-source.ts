import type { OutboxPruner } from '@strandline/core';
import { outboxPruner } from '../../recovery/outbox.js';
import type { Process } from '../../recovery/process.js';
import { RecoverySource } from '../../recovery/source.js';
import type { World } from '../../recovery/world.js';

/** A source with a slow pruner, so that a rebuild can begin just before a deletion, or while that is on its way. */
export class PrunedSource extends RecoverySource {
  constructor(
    private readonly world: World,
    private readonly process: Process,
    private readonly delay: number,
  ) {
    super(world, process);
  }

  override async pruner(): Promise<OutboxPruner> {
    const { world, process, delay } = this;
    const remove: OutboxPruner['remove'] = async (keys) => {
      await world.sleep(delay);
      const removed = await outboxPruner(world).remove(keys);
      world.say(() => `${process.name} PRUNES ${JSON.stringify(keys)}`);
      await process.wait();
      return removed;
    };
    const pruner = await super.pruner();
    const load: OutboxPruner['load'] = () => process.wait(delay).then(() => pruner.load());
    return Object.create(pruner, { remove: { value: remove }, load: { value: load } }) as OutboxPruner;
  }
}
