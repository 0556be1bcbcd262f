import { recoveryScenarioOf } from '../scenario.js';
import { commit, scenario, type Found } from './notation.js';

/** Ids that come again for other inserts. */
export const reusedIds: readonly Found[] = [
  {
    name: 'a table is truncated twice, and the offset is then moved back over both',
    scenario: scenario(
      1,
      { log: 'binlog', samePayloads: true },
      {
        commits: [commit(100, 'abc'), commit(700, 'ab'), commit(1_700, 'abca')],
        faults: [
          { at: 600, kind: 'reuse ids', down: 0 },
          { at: 1_600, kind: 'reuse ids', down: 0 },
        ],
        commands: [{ at: 3_000, kind: 'offset back' }],
      },
    ),
  },
  {
    name: 'ids come again after the history has forgotten them',
    scenario: scenario(
      1,
      { log: 'slot', expires: true, deletesRows: true },
      {
        commits: [commit(100, 'ab'), commit(6_100, 'ab')],
        faults: [{ at: 6_000, kind: 'reuse ids', down: 50 }],
      },
    ),
  },
  {
    name: 'a failover takes the history back with the outbox, and its ids are taken again',
    scenario: scenario(
      1,
      { log: 'binlog', sharedStore: true },
      {
        commits: [commit(100, 'a'), commit(700, 'b'), commit(1_500, 'c')],
        faults: [{ at: 1_200, kind: 'failover', down: 0, lag: 600 }],
      },
    ),
  },
  {
    name: 'only a dead letter has the id of a lost commit',
    scenario: scenario(
      1,
      { log: 'binlog' },
      {
        commits: [commit(100, 'a'), commit(700, 'B'), commit(1_500, 'c')],
        faults: [{ at: 1_200, kind: 'failover', down: 484, lag: 600 }],
      },
    ),
  },
  {
    name: 'only a dead letter has an id after the log is lost and the table truncated',
    scenario: scenario(
      1,
      { log: 'binlog' },
      {
        commits: [commit(700, 'B'), commit(1_500, 'c')],
        faults: [
          { at: 1_000, kind: 'reuse ids', down: 284 },
          { at: 990, kind: 'lose log', down: 0 },
        ],
      },
    ),
  },
  {
    name: 'an id came again just after its event, which expired before the new one was read',
    scenario: recoveryScenarioOf(7200601),
  },
  {
    name: 'a replay took an event from before the history for a forgotten one with its id',
    scenario: scenario(
      1,
      { log: 'binlog', expires: true, deletesRows: true, oldRows: 2 },
      {
        commits: [commit(1_300, 'ba'), commit(2_490, 'ba'), commit(9_000, 'c')],
        faults: [{ at: 2_430, kind: 'reuse ids', down: 0 }],
      },
    ),
  },
  {
    name: 'an id came again whose unsettled entry had expired',
    scenario: recoveryScenarioOf(5101910),
  },
  {
    name: 'a repair took a new row for the deleted one of a dead letter without a key',
    scenario: recoveryScenarioOf(5101942),
  },
  {
    name: 'a repair took a third row with one id for the first, which had no key',
    scenario: recoveryScenarioOf(5401561),
  },
  {
    name: 'the type of an undeliverable row expired while a repair delivered a new row with its id and key',
    scenario: recoveryScenarioOf(5402180),
  },
  {
    name: 'a failover brought back a row from before the history, whose id a lost commit had had',
    scenario: recoveryScenarioOf(5403970),
  },
  {
    name: 'an erased event was read again, and its entry hid that its id was used',
    scenario: recoveryScenarioOf(5404485),
  },
  {
    name: 'a repair took a new row for an unsettled event that had expired without its row',
    scenario: recoveryScenarioOf(5405397),
  },
  {
    name: 'an id came again just after a repair had read its row without a key',
    scenario: recoveryScenarioOf(5412475),
  },
  {
    name: 'the ids started over, and a new row had the id and type of a dead letter without a key',
    scenario: recoveryScenarioOf(5500474),
  },
  {
    name: 'a process without a history parked a row that reuses an id',
    scenario: recoveryScenarioOf(812100313),
  },
  {
    name: 'a new row committed within a second of an undeliverable one with its id and type',
    scenario: recoveryScenarioOf(812101676),
  },
  {
    name: 'the rows were reformatted between a failover and the check of the new log',
    scenario: recoveryScenarioOf(812100643),
  },
  {
    name: 'a very low id commits late, after a time without a history',
    scenario: recoveryScenarioOf(900300922),
  },
  {
    name: 'a repair after a move took a new row for a commit that an earlier failover had lost',
    scenario: recoveryScenarioOf(900300409),
  },
  {
    name: 'the spans lost their highest ids at a move',
    scenario: recoveryScenarioOf(900301628),
  },
  {
    name: "a repair's dead letter took the key of a later row with its id",
    scenario: recoveryScenarioOf(900400334),
  },
  {
    name: 'a failed repair hid the failover after which only a dead letter had an id',
    scenario: recoveryScenarioOf(900501469),
  },
  {
    name: 'a failover came while the log had rows that reuse ids',
    scenario: recoveryScenarioOf(900503664),
  },
  {
    name: 'an expired record without a key hid that its row had a new idempotency key',
    scenario: recoveryScenarioOf(900701722),
  },
  {
    name: 'a failover lost the entry of an erased event, and its id came again',
    scenario: recoveryScenarioOf(900704142),
  },
  {
    name: 'only a dead letter had an id, and the highest id was unknown',
    scenario: recoveryScenarioOf(900802641),
  },
  ...[false, true].map((expires) => ({
    name: `a failover brings back a skipped row whose id was delivered since${expires ? ', and has expired' : ''}`,
    scenario: scenario(
      1,
      { log: 'binlog', expires },
      {
        commits: [commit(550, 'a'), commit(1_600, 'a')],
        commands: [{ at: 500, kind: 'offset forward' }],
        faults: [
          { at: 1_500, kind: 'reuse ids', down: 0 },
          { at: 6_000, kind: 'failover', down: 0, lag: 4_800 },
        ],
      },
    ),
  })),
  {
    name: 'the expired record of one dead letter passed for that of another with its id',
    scenario: recoveryScenarioOf(900904850),
  },
  {
    name: 'a repair that could compare no row took a new one for a dead letter without a key',
    scenario: recoveryScenarioOf(901006254),
  },
  {
    name: 'a later repair took a new row for a dead letter without a key',
    scenario: recoveryScenarioOf(901001316),
  },
  {
    name: 'a replay took a repaired event for the forgotten one with its id',
    scenario: recoveryScenarioOf(901009645),
  },
  {
    name: 'a replay took an event of a gap for a later one that was forgotten',
    scenario: recoveryScenarioOf(910000538),
  },
  {
    name: 'a replay from the table gave a skipped row the key of an earlier event',
    scenario: recoveryScenarioOf(910003358),
  },
  {
    name: 'a third repair did not find the new key of its row',
    scenario: recoveryScenarioOf(911017122),
  },
  {
    name: 'a settled row had the id of a held event, and a repair repeated it last',
    scenario: recoveryScenarioOf(901002686),
  },
  {
    name: 'a repair repeats a corrected row whose dead letter has a reused id and no key',
    scenario: recoveryScenarioOf(910002297),
  },
  {
    name: 'a replay read a skipped row from the table, and then its insert in the log',
    scenario: recoveryScenarioOf(912004659),
  },
  {
    name: 'an event of a gap had an id above those that were known to be reused',
    scenario: recoveryScenarioOf(912006087),
  },
  {
    name: 'a row without a key had the id of a record without one',
    scenario: recoveryScenarioOf(913009114),
  },
  {
    name: 'only a dead letter had an id, and a replay read past the failover first',
    scenario: recoveryScenarioOf(915002895),
  },
  {
    name: 'only a dead letter had the id of a row that a replay read from the table',
    scenario: recoveryScenarioOf(914019164),
  },
  {
    name: 'a corrected row had moved to its key after a repair, among reused ids',
    scenario: recoveryScenarioOf(916031986),
  },
  {
    name: 'only a span of the former server covered a forgotten event',
    scenario: recoveryScenarioOf(917009954),
  },
  {
    name: 'after a failover, a replay took an event from before the history for a forgotten one',
    scenario: recoveryScenarioOf(918001050),
  },
  {
    name: 'a replay took a later row for the correction of an undeliverable event',
    scenario: recoveryScenarioOf(918003099),
  },
  {
    name: 'the table was truncated while a replay read its older rows',
    scenario: recoveryScenarioOf(918007984),
  },
  {
    name: 'a replay gave a row the key of a dead letter before the history had a span',
    scenario: recoveryScenarioOf(920046620),
  },
  {
    name: 'a row without a key hid that it had replaced an expired event',
    scenario: recoveryScenarioOf(920051495),
  },
  {
    name: 'a new row had the id of a held event, and the repair reported no loss',
    scenario: recoveryScenarioOf(930001915),
  },
  {
    name: 'a replay repeats a forgotten event of a table whose ids have come again',
    scenario: recoveryScenarioOf(911013929),
  },
  {
    name: "a replay of one key gave a row the idempotency key of another key's unread event",
    scenario: recoveryScenarioOf(950004944),
  },
  {
    name: 'a replay took a new row for a correction while the pipeline was stopped at a reused id',
    scenario: recoveryScenarioOf(951001298),
  },
  {
    name: 'a reused id made a replay doubt the log although nothing had expired',
    scenario: recoveryScenarioOf(950003251),
  },
  {
    name: 'the table is truncated during the check of a new server',
    scenario: recoveryScenarioOf(951020800),
  },
  {
    name: 'the dead letter of an earlier event accounted for a skipped row with its id',
    scenario: recoveryScenarioOf(954009192),
  },
  {
    name: "a replay used the key of a gap's event, which the pipeline then parked under another",
    scenario: recoveryScenarioOf(954003788),
  },
  {
    name: 'a failover brought back an unrecorded row whose id a dead letter has',
    scenario: recoveryScenarioOf(953024431),
  },
  {
    name: 'a replay took two events with one id for the same forgotten one',
    scenario: recoveryScenarioOf(971014053),
  },
  {
    name: 'a new row passed for the expired record of an undeliverable one',
    scenario: recoveryScenarioOf(971008076),
  },
  {
    name: 'a replay took an event from before the history for an expired one without a key',
    scenario: recoveryScenarioOf(971008510),
  },
  {
    name: 'a replay meets a reused id before the first start with a history',
    scenario: recoveryScenarioOf(971008584),
  },
  {
    name: 'a shifted log repeats an event that was pruned and forgotten',
    scenario: recoveryScenarioOf(971003487),
  },
  {
    name: 'a failover comes between an expiry and its list of ids',
    scenario: recoveryScenarioOf(972020546),
  },
  {
    name: "a row of a gap passes for the correction of a lost commit's dead letter",
    scenario: recoveryScenarioOf(973012014),
  },
  {
    name: 'a replay reads an insert from before the first start, whose id a new dead letter has',
    scenario: recoveryScenarioOf(980007006),
  },
  {
    name: 'a failover follows the answer that a late id has started over',
    scenario: recoveryScenarioOf(981011277),
  },
  {
    name: 'a replay reads ahead to an id that the dead letter of a lost commit has',
    scenario: recoveryScenarioOf(982001318),
  },
  {
    name: 'a replay reads ahead of the checkpoint while the offset store is lost',
    scenario: recoveryScenarioOf(983001653),
  },
  {
    name: 'a skipped row has the id of a keyless one, and later rows equal their records',
    scenario: recoveryScenarioOf(988002464),
  },
];
