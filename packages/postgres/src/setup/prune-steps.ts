import { optional, PRUNE_WHY, slowIndex, type Choice, type Step } from '@strandline/source-kit/setup';
import { quoteName, quoteTable } from '@strandline/sql';
import { deletePolicyStatement } from '../catalog/row-security.js';
import { deferred, ownerOf, roleAdministrator, SESSION, step } from './executors.js';
import type { Needs } from './needs.js';
import { bypassesPolicies, ifOnlyPipeline } from './role-steps.js';
import type { SetupServer } from './server.js';

export function pruneGrantSteps(server: SetupServer, needs: Needs, { prune, role }: Choice): Step[] {
  if (prune === undefined) return [];
  const name = quoteName(role);
  const seeLag = step(
    `grant pg_read_all_stats to ${name};`,
    'Lets pruning see the load, and the lag of replicas. On a server with replicas, it deletes nothing without this.',
    server.isSuperuser ? SESSION : roleAdministrator(server),
  );
  return [
    ...needs.tables
      .filter(({ mayDelete }) => !mayDelete)
      .map((one) =>
        step(`grant delete on ${quoteTable(one)} to ${name};`, PRUNE_WHY.grant, ownerOf('table', one.owner)),
      ),
    ...needs.tables
      .filter(({ skipsDeletes }) => skipsDeletes && !bypassesPolicies(server, needs))
      .map((one) =>
        step(
          deletePolicyStatement(one, role),
          'Row-level security would keep pruning from deleting rows.',
          ifOnlyPipeline(server, needs, role, ownerOf('table', one.owner)),
        ),
      ),
    ...(needs.role?.seesActivity === true ? [] : [optional(seeLag)]),
  ];
}

/** Postgres cannot index a partitioned table concurrently, so each partition gets its own index. */
export function pruneIndexSteps(server: SetupServer, { unindexed }: Needs, { prune }: Choice): Step[] {
  if (prune === undefined) return [];
  return unindexed.map((leaf) => {
    const [owner, slow] = [ownerOf('table', leaf.owner), slowIndex(leaf.bytes)];
    const text = `create index concurrently on ${quoteTable(leaf)} (${quoteName(prune.createdAt)});`;
    return optional(step(text, PRUNE_WHY.index, slow === null ? owner : deferred(server, owner, slow)));
  });
}
