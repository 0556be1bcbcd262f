import { answerOf, bytesText, fail, pass, warn, type Check, type Verdict } from '@strandline/core';
import { withheldBy } from '../catalog/standbys.js';
import type { PostgresFacts } from './facts.js';
import { changeSetting, enableSlotSync } from '../config/advice.js';

/** Whether the pipeline would survive the next failover, and whether the last one left a slot behind. */
export const FAILOVER_CHECKS: readonly Check<PostgresFacts>[] = [
  {
    /**
     * If the server has standbys, the slot would survive a failover (PostgreSQL 17), or `onGap` is `'repair'`. Standbys in the
     * URL must have a synchronized copy.
     */
    check: 'postgres-slot-failover',
    why:
      'Only a synchronized failover slot (PostgreSQL 17) survives the promotion of a standby. ' +
      "Without it, a pipeline with onGap: 'stop' stops with PG_SLOT_MISSING.",
    judge: failoverVerdict,
  },
  {
    /** If the server has standbys, commits wait for one. `synchronized_standby_slots` withholds no events, here or after a promotion. */
    check: 'postgres-standby-slots',
    why:
      'Unless commits wait for a standby, a failover can discard events that were already handled. ' +
      'synchronized_standby_slots also prevents that, but withholds all events while a listed slot has no reader.',
    judge: standbySlotsVerdict,
  },
  {
    /** No standby in the URL has a slot left from its time as the primary. A slot that a tool such as Patroni may maintain is a warning. */
    check: 'postgres-slot-leftover',
    why:
      'A slot left on a former primary retains all WAL there, and blocks slot synchronization. ' +
      'Through hot_standby_feedback it also keeps the primary from vacuuming its catalogs.',
    judge: leftoverVerdict,
  },
];

function failoverVerdict(facts: PostgresFacts): Verdict | null {
  const { slots, standbys, otherHosts, server, service, slotName: name, repairsGaps } = facts;
  // RDS and Azure hide the standby of a highly available server, so its slots cannot be checked.
  const count = Math.max(answerOf(standbys).count, otherHosts.length);
  const { ours } = answerOf(slots);
  if (count === 0 || ours === null) return null;
  const seen = `the server has ${count === 1 ? 'a standby' : `${String(count)} standbys`}`;
  const wouldLose = (cause: string, remedy: string): Verdict =>
    repairsGaps
      ? pass(`${seen}, and ${cause}; onGap: 'repair' repairs the gap after a failover if that is safe`)
      : warn(
          `${seen}, and ${cause}, so a failover stops the pipeline (onGap: 'stop')`,
          `Set onGap: 'repair'. To keep the slot instead: ${remedy}`,
        );
  if (ours.failover === null)
    return wouldLose(
      `PostgreSQL ${server.versionText} does not synchronize slots to standbys`,
      'upgrade to PostgreSQL 17.',
    );
  const sync = enableSlotSync(service);
  if (!ours.failover)
    return wouldLose(
      `${name} is not a failover slot`,
      `with the pipeline stopped, over a replication connection: ALTER_REPLICATION_SLOT ${name} ( FAILOVER true ); and on the standbys: ${sync}`,
    );
  const without = otherHosts
    .filter(
      ({ slot }) => 'answer' in slot && !(slot.answer?.isReady === true && slot.answer.state === 'synced'),
    )
    .map(({ address }) => address);
  return without.length === 0
    ? pass(`${seen}, and ${name} is a failover slot`)
    : wouldLose(
        `${name} is not synchronized to ${without.join(', ')}`,
        `prepare the standby as in docs/runbooks/failover.md, beginning with: ${sync}`,
      );
}

const LISTED = 'synchronized_standby_slots';

function standbySlotsVerdict(facts: PostgresFacts): Verdict | null {
  const { slots, standbys, server, service } = facts;
  const setting = server.settings.get(LISTED);
  if (setting === undefined) return null;
  const { count, listed } = answerOf(standbys);
  // The setting has no effect on other slots.
  const applies = answerOf(slots).ours?.failover !== false;
  const cause = applies ? withheldBy(listed) : undefined;
  if (cause !== undefined) {
    const kept = listed.filter(({ state }) => state === 'active').map((slot) => slot.name);
    return fail(
      `${cause}, so the server withholds all events`,
      `Start the standby, or on ${server.host}:${String(server.port)}: ${changeSetting(service, LISTED, kept.join(', '))}`,
    );
  }
  const inherited = applies ? inheritedVerdict(facts, listed.length > 0) : null;
  if (inherited !== null) return inherited;
  if (listed.length > 0) return applies ? pass(`${LISTED} = ${setting}`) : null;
  if (count === 0) return null;
  if (server.synchronousStandbyNames !== '') return pass('commits wait for a synchronous standby');
  return warn(
    'the standbys are asynchronous, so a failover can discard events that were already handled',
    service === null
      ? `Use synchronous replication. Set synchronous_mode: true in Patroni, or else: ${changeSetting(null, 'synchronous_standby_names', '<names of the standbys>')}`
      : `Use the service's high availability. If a read replica may be promoted: ${changeSetting(service, LISTED, '<its slot>')}`,
  );
}

/**
 * A standby that is cloned or rewound gets the primary's setting, and a demoted primary keeps its own. Neither has a reader for
 * the listed slots once it is promoted. A managed service maintains the setting itself.
 */
function inheritedVerdict({ otherHosts, service }: PostgresFacts, isSetHere: boolean): Verdict | null {
  const clear = changeSetting(service, LISTED, '');
  const affected = otherHosts.filter(({ listed = [] }) => withheldBy(listed) !== undefined);
  const addresses = affected.map(({ address }) => address).join(' and ');
  if (affected.length > 0)
    return warn(
      `the standby ${addresses} has ${LISTED} set, and would withhold all events after its promotion`,
      `Run on ${addresses}: ${clear}`,
    );
  if (!isSetHere || otherHosts.length > 0 || service !== null) return null;
  return warn(
    `${LISTED} is set, and a standby that has inherited it would withhold all events after its promotion`,
    `List the standbys in the URL, so that doctor checks them. Or use synchronous replication instead, and run on every server: ${clear}`,
  );
}

function leftoverVerdict({ otherHosts, slotName: name }: PostgresFacts): Verdict | null {
  if (otherHosts.length === 0) return null;
  const left = otherHosts.flatMap(({ address, slot }) =>
    'answer' in slot && slot.answer !== null && slot.answer.state !== 'synced'
      ? [{ address, ...slot.answer }]
      : [],
  );
  if (left.length === 0) {
    for (const { slot } of otherHosts) answerOf(slot);
    return pass(`no standby in the URL has an abandoned slot ${name}`);
  }
  const abandoned = left.filter(({ state }) => state === 'abandoned');
  const shown = abandoned.length > 0 ? abandoned : left;
  const where = shown.map(
    ({ address, retainedBytes }) => `${address} (${bytesText(retainedBytes)} retained)`,
  );
  const drop = `${shown.map(({ address }) => address).join(' and ')}: select pg_drop_replication_slot('${name}') where pg_is_in_recovery();`;
  return abandoned.length > 0
    ? fail(`${name} was left on the former primary ${where.join(', ')}`, `Run on ${drop}`)
    : warn(
        `${name} exists on the standby ${where.join(', ')}, and the server does not synchronize it`,
        `Unless a tool such as Patroni advances it, run on ${drop}`,
      );
}
