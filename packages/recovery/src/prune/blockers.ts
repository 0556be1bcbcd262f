import {
  advise,
  movedTo,
  strandline,
  type HeldBack,
  type OutboxPruner,
  type Position,
  type RemedyLike,
} from '@strandline/core';
import { isSameLog } from '@strandline/delivery';
import { RETIRE, withRemedy } from './held-back.js';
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
    const [why, remedy] = whyUnproven(pruner, known, names.includes(name), awaited.includes(name)) ?? [];
    const held = { who: `pipeline ${name}`, at: known?.offset?.watermark ?? null };
    if (why !== undefined) unproven.push(withRemedy({ ...held, why }, remedy ?? '', name));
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

/** Null unless the pipeline may need the rows, and has no position in this outbox's log. */
function whyUnproven(
  pruner: Outbox,
  known: KnownPipeline | undefined,
  isNamed: boolean,
  isAwaited: boolean,
): readonly [string, RemedyLike] | null {
  const isOfOther = known !== undefined && pruner.relationOf(known.identity) === 'other';
  // A first start reads the rows since the set-up from the table.
  if (isAwaited && (!known?.offset || isOfOther))
    return ['it is set up, and its first start needs the rows since then', advise`Start it. ${RETIRE}`];
  if (known === undefined)
    return ['it has no offset in this store: it never ran, was reset, or lost its offset', ''];
  const moved = advise`If the outbox has moved, run ${strandline('verify', '--repair')}. ${RETIRE}`;
  if (isOfOther) return isNamed ? [`its offset does not belong to ${pruner.outbox}`, moved] : null;
  if (known.offset !== null) return null;
  return [
    'it has no offset in this store, and no checkpoint in the SQL store',
    advise`Start it with this release. ${RETIRE}`,
  ];
}

/**
 * Finds the pipelines that have not followed the outbox to a new server. Suppose that the database has moved, and the
 * pruning pipeline `orders` runs on the new server, while the offset of `billing` still names the old one. `billing`
 * then looks like a reader of another database, but its unread rows have moved here, and must not be pruned.
 */
export async function leftBehind(
  pruner: Pick<OutboxPruner, 'relationOf'>,
  registry: Pick<PipelineRegistry, 'pastServers' | 'mayLackServers'>,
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
  // The outbox may have moved, and any of them may be on a server of which this pipeline has no record.
  if (namesakes.length > 0 && (await registry.mayLackServers(pipeline, former.length > 0)))
    return namesakes.map((one) => one.pipeline);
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
