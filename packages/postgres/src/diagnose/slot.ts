import { asRole } from '../catalog/owners.js';
import { advise, answerOf, bytesText, fail, pass, warn, type Check, type Verdict } from '@strandline/core';
import type { PostgresFacts } from './facts.js';
import { changeSetting } from '../config/advice.js';
import { recover } from '../config/remedies.js';
import { raisedLimit, roomFor, SPARE_SENDERS, useOf } from '../config/requirements.js';
import { createSlotStatement } from '../catalog/create-slot.js';
import { isLost, mayBeAbandoned, slotMismatch, type SlotFacts } from '../catalog/slot.js';
import { describeReader, isOtherProgram } from '../catalog/slot-owner.js';

export const LOST_SLOT_WHY =
  'If the server invalidates or drops the slot, the pipeline stops and the unread events must be recovered from the table.';

/** The check warns when less than this share of max_slot_wal_keep_size is left. */
const LOW_MARGIN = 0.25;

/** Skips the check if the slot does not exist. */
function ofSlot(
  judge: (slot: SlotFacts, facts: PostgresFacts) => Verdict | null,
): (facts: PostgresFacts) => Verdict | null {
  return (facts) => {
    const slot = answerOf(facts.slots).ours;
    return slot === null ? null : judge(slot, facts);
  };
}

export const SLOT_CHECKS: readonly Check<PostgresFacts>[] = [
  /** The slot exists if the pipeline has run, and is not invalidated or close to it. It also reports retained WAL. */
  { check: 'postgres-slot', why: LOST_SLOT_WHY, judge: slotVerdict },
  {
    /** The slot is logical and permanent, belongs to this database, and uses pgoutput without `two_phase`. */
    check: 'postgres-slot-kind',
    why: 'The pipeline needs a permanent logical slot in its own database, with the pgoutput plugin and without two_phase.',
    judge: ofSlot((slot, { slotName }) => {
      // A two-phase slot sends a transaction when it is prepared, and not again when it commits.
      const problem = slotMismatch(slot) ?? (slot.twoPhase ? 'was created with two_phase' : null);
      return problem === null
        ? pass('a logical pgoutput slot in this database')
        : fail(
            `${slotName} ${problem}`,
            `Name another slot in the source's option slot${mayBeAbandoned(slot) ? `; or, if nothing needs this one: select pg_drop_replication_slot('${slotName}');` : '.'}`,
          );
    }),
  },
  {
    /** No other program is reading the slot. */
    check: 'postgres-slot-reader',
    why: 'A slot has one reader. Another program would advance it past events that this pipeline has not read.',
    judge: ofSlot(({ reader, isInThisDatabase }, { namePrefix, slotName }) => {
      if (!isInThisDatabase) return null;
      if (reader === null) return pass('the slot is inactive');
      const { pid, name } = reader;
      if (!isOtherProgram(reader, namePrefix))
        return pass(`this pipeline is reading the slot: ${name ?? describeReader(reader)}`);
      return fail(
        `${name === null || name === '' ? 'an unnamed session' : name} (pid ${String(pid)}) ` +
          `is reading ${slotName}, and does not belong to this pipeline`,
        "Stop that program, or give this pipeline its own slot in the source's option slot.",
      );
    }),
  },
  {
    /** A dry run of a start succeeds. A missing or invalidated slot is reported by `postgres-slot`. */
    check: 'postgres-offset',
    why: 'A start checks that it can read every event after the offset, and stops otherwise. This is the same check.',
    judge: (facts: PostgresFacts): Verdict | null => (isSlotGone(facts) ? null : facts.start.verdict),
  },
  {
    /** A replication slot is free for the first start. */
    check: 'postgres-slots-free',
    why: 'The first start needs a free replication slot.',
    judge: ({ slots, server, service }: PostgresFacts): Verdict | null => {
      const { used, ours } = answerOf(slots);
      const all = server.maxSlots;
      const found = `${String(used)} of ${String(all)} replication slots in use`;
      return all - used >= roomFor([useOf(ours)]).slots
        ? pass(found)
        : fail(found, changeSetting(service, 'max_replication_slots', String(raisedLimit(all)), true));
    },
  },
  {
    /** One WAL sender is free for the pipeline, and one more for a standby. */
    check: 'postgres-senders-free',
    why: 'Each pipeline, replay and standby server needs one WAL sender.',
    judge: ({ slots, server, service }: PostgresFacts): Verdict | null => {
      const { senders, ours } = answerOf(slots);
      const all = server.maxWalSenders;
      const found = `${String(senders)} of ${String(all)} WAL senders in use`;
      const needed = roomFor([useOf(ours)]).senders;
      const remedy = changeSetting(service, 'max_wal_senders', String(raisedLimit(all)), true);
      if (all - senders < needed) return fail(found, remedy);
      return all - senders < needed + SPARE_SENDERS ? warn(found, remedy) : pass(found);
    },
  },
];

/** Whether a start would fail because the pipeline's slot is lost or missing. `postgres-slot` reports that error. */
function isSlotGone({ start: { code }, offset, config }: PostgresFacts): boolean {
  return code === 'PG_SLOT_LOST' || (code === 'PG_SLOT_MISSING' && (offset !== null || config.create));
}

function slotVerdict(facts: PostgresFacts): Verdict | null {
  if (isSlotGone(facts)) return facts.start.verdict;
  const { slotName: name, slots, config, offset, service, server } = facts;
  const { ours } = answerOf(slots);
  if (ours === null) {
    // A start would fail before it checks the slot, and that error must be fixed first.
    if (offset !== null) return null;
    return config.create
      ? pass(`the slot ${name} does not exist yet; the first start creates it`)
      : fail(
          `the slot ${name} does not exist, and create is false`,
          asRole(createSlotStatement(name, server.version), `${server.role}, after the publication`),
        );
  }
  // postgres-slot-kind reports a slot that is not the pipeline's.
  if (!ours.isInThisDatabase) return null;
  const { status, safeBytes, retainedBytes, invalidation } = ours;
  const found = [
    `${name}: wal_status ${status ?? 'null'}`,
    ...(invalidation === null ? [] : [`invalidated: ${invalidation}`]),
    ...(retainedBytes === null ? [] : [`${bytesText(retainedBytes)} retained`]),
    ...(safeBytes === null ? [] : [`${bytesText(safeBytes)} left before it can be invalidated`]),
  ].join(', ');
  const noLimit = changeSetting(service, 'max_slot_wal_keep_size', '-1');
  if (isLost(ours)) return fail(found, advise`${recover(name)} To prevent a repeat: ${noLimit}`);
  if (status === 'unreserved') return fail(found, `Act before the next checkpoint: ${noLimit}`);
  const limit = server.slotWalLimit;
  const narrow = safeBytes !== null && limit !== null && safeBytes < limit * LOW_MARGIN;
  return narrow ? warn(found, noLimit) : pass(found);
}
