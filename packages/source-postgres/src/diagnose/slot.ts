import { answerOf, fail, pass, warn, type Check, type Verdict } from '@strandline/core';
import { parseLsn } from '../position/lsn.js';
import { parsePosition } from '../position/position.js';
import type { PostgresFacts, SlotState } from './facts.js';
import { changeSetting } from './service.js';
import { bytesText, LOST } from './texts.js';
import { createSlotStatement } from '../catalog/slot.js';
import { foreignRemedy } from '../continuity/identity.js';

/** A slot whose margin is a smaller part of its limit is on its way to be lost. */
const NARROW = 0.25;

/** A check of a slot that is there. */
function ofSlot(
  judge: (slot: SlotState, facts: PostgresFacts) => Verdict | null,
): (facts: PostgresFacts) => Verdict | null {
  return (facts) => {
    const slot = answerOf(facts.slots).ours;
    return slot === null ? null : judge(slot, facts);
  };
}

export const SLOT_CHECKS: readonly Check<PostgresFacts>[] = [
  { check: 'postgres-slot', why: LOST, judge: slotVerdict },
  {
    check: 'postgres-slot-kind',
    why: 'The pipeline needs a permanent logical slot in its own database, with the pgoutput plugin and without two_phase.',
    judge: ofSlot((slot, { slotName, server }) => {
      const problem = kindProblem(slot, server.database);
      return problem === null
        ? pass('a logical pgoutput slot in this database')
        : fail(
            `${slotName} ${problem}`,
            `Name another slot in postgres({ slot: '…' }); or, if nothing needs this one: select pg_drop_replication_slot('${slotName}');`,
          );
    }),
  },
  {
    check: 'postgres-slot-reader',
    why: 'A slot has one reader. Another program would advance it past events that this pipeline has not read.',
    judge: ofSlot(({ reader }, { namePrefix, slotName }) => {
      if (reader === null) return pass('the slot is inactive');
      const { pid, name } = reader;
      if (name?.startsWith(namePrefix) === true) return pass(`this pipeline is reading the slot: ${name}`);
      return fail(
        `${name === null || name === '' ? 'an unnamed session' : name} (pid ${String(pid)}) ` +
          `is reading ${slotName}, and does not belong to this pipeline`,
        "Stop that program, or give this pipeline its own slot with postgres({ slot: '…' }).",
      );
    }),
  },
  {
    check: 'postgres-offset',
    why: 'The pipeline resumes at its saved offset, so the slot must retain all WAL after it.',
    judge: offsetVerdict,
  },
  {
    check: 'postgres-slots-free',
    why: 'The first start needs a free replication slot.',
    judge: ({ slots, server, service }: PostgresFacts): Verdict | null => {
      const { used, ours } = answerOf(slots);
      const all = Number(server.settings.get('max_replication_slots') ?? 0);
      const found = `${String(used)} of ${String(all)} replication slots in use`;
      return ours !== null || used < all
        ? pass(found)
        : fail(found, changeSetting(service, 'max_replication_slots', String(all + 10), true));
    },
  },
  {
    check: 'postgres-senders-free',
    why: 'Each pipeline, replay and standby server needs one WAL sender.',
    judge: ({ slots, server, service }: PostgresFacts): Verdict | null => {
      const { senders, ours } = answerOf(slots);
      const all = Number(server.settings.get('max_wal_senders') ?? 0);
      const found = `${String(senders)} of ${String(all)} WAL senders in use`;
      // The pipeline that runs has its own among them, and another one while it makes its slot.
      const needed = (ours?.reader ?? null) === null ? 1 : 0;
      const remedy = changeSetting(service, 'max_wal_senders', String(all + 10), true);
      if (all - senders < needed) return fail(found, remedy);
      return all - senders < needed + 1 ? warn(found, remedy) : pass(found);
    },
  },
  {
    check: 'postgres-slot-failover',
    why:
      'Only a failover slot (PostgreSQL 17) survives the promotion of ' +
      'a standby. Without it the pipeline stops with PG_SLOT_MISSING.',
    judge: failoverVerdict,
  },
  {
    check: 'postgres-standby-slots',
    why: 'A failover slot waits for the standbys in synchronized_standby_slots. Without that, a failover can discard events that were already handled.',
    judge: standbySlotsVerdict,
  },
];

function slotVerdict({ slotName: name, slots, config, offset, service, server }: PostgresFacts): Verdict {
  const { ours } = answerOf(slots);
  if (ours === null) {
    if (offset !== null) {
      return fail(
        `the slot ${name} does not exist, although the pipeline has an offset`,
        'Find out who dropped the slot. Then start the pipeline: ' +
          'it stops with PG_SLOT_MISSING, which gives the recovery steps.',
      );
    }
    return config.create
      ? pass(`the slot ${name} does not exist yet; the first start creates it`)
      : fail(
          `the slot ${name} does not exist, and create is false`,
          `${createSlotStatement(name, server.version)} -- after the publication`,
        );
  }
  const { status, safeBytes, retainedBytes, invalidation } = ours;
  const found = [
    `${name}: wal_status ${status}`,
    ...(invalidation === null ? [] : [`invalidated: ${invalidation}`]),
    ...(retainedBytes === null ? [] : [`${bytesText(retainedBytes)} retained`]),
    ...(safeBytes === null ? [] : [`${bytesText(safeBytes)} left before it can be invalidated`]),
  ].join(', ');
  const noLimit = changeSetting(service, 'max_slot_wal_keep_size', '-1');
  if (status === 'lost' || invalidation !== null) {
    return fail(
      found,
      `Start the pipeline: it stops with PG_SLOT_LOST, which gives the recovery steps. To prevent a repeat: ${noLimit}`,
    );
  }
  if (status === 'unreserved') return fail(found, `Act before the next checkpoint: ${noLimit}`);
  const limit = limitBytes(server.settings.get('max_slot_wal_keep_size'));
  const narrow = safeBytes !== null && limit !== null && safeBytes < limit * NARROW;
  return narrow ? warn(found, noLimit) : pass(found);
}

/** The setting is in megabytes; null for none. */
export function limitBytes(setting: string | undefined): number | null {
  const megabytes = Number(setting ?? -1);
  return megabytes < 0 ? null : megabytes * 1_048_576;
}

function kindProblem(
  { type, plugin, database, temporary, twoPhase }: SlotState,
  here: string,
): string | null {
  if (type !== 'logical') return 'is a physical slot';
  if (database !== here) return `belongs to the database ${database ?? '?'}`;
  if (plugin !== 'pgoutput') return `uses the plugin ${plugin ?? '?'} instead of pgoutput`;
  if (temporary) return 'is temporary';
  // It would send transactions when they are prepared, and not again when they commit.
  return twoPhase ? 'was created with two_phase' : null;
}

function offsetVerdict(facts: PostgresFacts): Verdict | null {
  const { offset, slotName, server, replication } = facts;
  if (offset === null) return null;
  const { identity, watermark } = offset;
  const system = 'answer' in replication ? replication.answer.system : identity['system'];
  const here = { source: 'postgres', system, database: server.database, slot: slotName };
  for (const [field, value] of Object.entries(here)) {
    if (identity[field] === value) continue;
    return fail(
      `the offset belongs to another ${field}: it was saved for ${String(identity[field])}, but this is ${String(value)}`,
      foreignRemedy(watermark, answerOf(facts.slots).ours?.database === server.database ? slotName : null),
    );
  }
  const publication = answerOf(facts.publication);
  if (
    publication !== null &&
    (identity['publication'] !== publication.oid || identity['membership'] !== publication.membership)
  ) {
    // A new entry in the same publication is what a correct table swap leaves.
    return (identity['publication'] === publication.oid ? warn : fail)(
      `the publication ${publication.name} was recreated or altered after the offset was saved`,
      'Start the pipeline: it resumes if no row was missed, and otherwise ' +
        'stops with PG_PUBLICATION_CHANGED, which gives the recovery steps.',
    );
  }
  const slot = answerOf(facts.slots).ours;
  const saved = savedLsn(watermark, identity['snapshotLsn']);
  if (slot === null || saved === null) return null;
  // A pipeline that runs saves and then confirms: the slot was asked later than the store.
  if (slot.reader?.name?.startsWith(facts.namePrefix) === true)
    return pass('the running pipeline advances the offset and the slot');
  if (slot.confirmed > saved) {
    return fail(
      `${slotName} is confirmed ${bytesText(Number(slot.confirmed - saved))} ` +
        'past the offset, so the events in between can no longer be read',
      'Start the pipeline: it stops with PG_SLOT_ADVANCED, which gives the recovery steps.',
    );
  }
  return pass(`${slotName} retains ${bytesText(Number(saved - slot.confirmed))} before the offset`);
}

function savedLsn(watermark: string, snapshotLsn: string | undefined): bigint | null {
  const position = parsePosition(watermark);
  return position.kind === 'log' ? position.lsn : parseLsn(snapshotLsn ?? '');
}

function failoverVerdict({
  slots,
  standbys,
  server,
  service,
  slotName: name,
}: PostgresFacts): Verdict | null {
  // RDS and Azure keep the standby of a highly available server out of sight, and with it what becomes of slots.
  const { count } = answerOf(standbys);
  const { ours } = answerOf(slots);
  if (count === 0 || ours === null) return null;
  const seen = count === 1 ? 'a standby' : `${String(count)} standbys`;
  if (ours.failover === null) {
    return warn(
      `the server has ${seen}, and PostgreSQL ${server.versionText} does not synchronize slots to standbys`,
      'Upgrade to PostgreSQL 17. Until then, stop writers before a planned ' +
        'failover, and see docs/runbooks/failover.md for an unplanned one.',
    );
  }
  if (ours.failover) return pass(`the server has ${seen}, and ${name} is a failover slot`);
  return warn(
    `the server has ${seen}, and ${name} is not a failover slot`,
    `With the pipeline stopped, over a replication connection: ALTER_REPLICATION_SLOT ${name} ( FAILOVER true ); and on the standbys: ${changeSetting(service, 'sync_replication_slots', 'on')}`,
  );
}

function standbySlotsVerdict({ slots, standbys, server, service }: PostgresFacts): Verdict | null {
  const name = 'synchronized_standby_slots';
  const setting = server.settings.get(name);
  if (setting === undefined) return null;
  const { count, physicalSlots } = answerOf(standbys);
  const listed = setting.toLowerCase().match(/\w+/g) ?? [];
  const active = physicalSlots.filter((slot) => slot.active).map((slot) => slot.name);
  if (listed.length === 0) {
    if (count === 0) return null;
    return warn(
      `there are standbys, and ${name} is empty`,
      active.length === 0
        ? `Connect each standby that may be promoted through a physical slot (primary_slot_name), and list the slots in ${name}.`
        : changeSetting(service, name, active.join(', ')),
    );
  }
  // The setting has no effect on other slots.
  if (answerOf(slots).ours?.failover === false) return null;
  const stalled = listed.filter((slot) => !active.includes(slot));
  if (stalled.length === 0) return pass(`${name} = ${setting}`);
  return fail(
    `${name} lists ${stalled.join(', ')}, which no standby is reading, so the server withholds all events`,
    `Start the standby, or: ${changeSetting(service, name, listed.filter((slot) => active.includes(slot)).join(', '))}`,
  );
}
