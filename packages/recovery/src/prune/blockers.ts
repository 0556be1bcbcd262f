import { advise, movedTo, type HeldBack, type OutboxPruner, type Position } from '@strandline/core';
import { isSameLog, judge, RETIRE } from '@strandline/delivery';
import { withRemedy } from './held-back.js';
import type { KnownPipeline, PipelineRegistry } from './registry.js';

type Outbox = Pick<OutboxPruner, 'relationOf' | 'outbox' | 'heldBack'>;

/**
 * The pipelines and other readers of the log that are not known to have settled everything before `end`.
 * @param names pipelines that must have an offset for this outbox, even if the stores do not list them
 * @param awaited pipelines with a starting line in this outbox
 */
export async function blockers(
  pruner: Outbox,
  end: Position,
  found: readonly KnownPipeline[],
  names: readonly string[],
  awaited: readonly string[] = [],
): Promise<readonly HeldBack[]> {
  const byName = new Map(found.map((one) => [one.pipeline, one]));
  const unproven: HeldBack[] = [];
  for (const name of new Set([...names, ...awaited, ...byName.keys()])) {
    const known = byName.get(name);
    const objections = await judge('prune', {
      reader: () =>
        known ? { relation: pruner.relationOf(known.identity), hasOffset: known.offset !== null } : null,
      isAwaited: () => awaited.includes(name),
      pruning: () => ({ outbox: pruner.outbox, isNamed: names.includes(name) }),
    });
    const held = { who: `pipeline ${name}`, at: known?.offset?.watermark ?? null };
    for (const one of objections) unproven.push(withRemedy({ ...held, why: one.problem }, one, name));
  }
  const registered = found.flatMap(({ pipeline, offset }) => (offset === null ? [] : [{ pipeline, offset }]));
  const behind = (await pruner.heldBack(end, registered, names)).map((held) => {
    const owner = found.find(({ pipeline }) => held.who === `pipeline ${pipeline}`);
    if (owner === undefined) return held;
    const remedy = advise`This is its checkpoint in the SQL store. If it is stopped, start it. ${RETIRE}`;
    return withRemedy(held, owner.atCheckpoint ? remedy : '', owner.pipeline);
  });
  return [...unproven, ...behind];
}

/**
 * Finds the pipelines that have not followed the outbox to a new server. Suppose that the database has moved, and the
 * pruning pipeline `orders` runs on the new server, while the offset of `billing` still names the old one. `billing`
 * then looks like a reader of another database, but its unread rows have moved here, and must not be pruned.
 */
export async function leftBehind(
  pruner: Pick<OutboxPruner, 'relationOf'>,
  registry: Pick<PipelineRegistry, 'pastServers'>,
  found: readonly KnownPipeline[],
  pipeline: string,
): Promise<readonly string[]> {
  const here = found.find((one) => one.pipeline === pipeline)?.identity ?? {};
  const namesakes = found.filter(
    ({ identity }) =>
      !isSameLog(identity, here, 'same') && pruner.relationOf(movedTo(here, identity)) !== 'other',
  );
  const past = namesakes.length === 0 ? [] : await registry.pastServers(pipeline);
  const former = past.filter((server) => !isSameLog(server, here, 'same'));
  const left: string[] = [];
  for (const { pipeline: name, identity } of former.length === 0 ? [] : namesakes) {
    // The other pipeline's past servers count too. It may have followed a failover of the old cluster that the pruning
    // pipeline never saw.
    const servers = [identity, ...(await registry.pastServers(name))].filter((one) =>
      isSameLog(one, identity, 'any'),
    );
    if (servers.some((server) => former.some((one) => isSameLog(one, server, 'same')))) left.push(name);
  }
  return left;
}
