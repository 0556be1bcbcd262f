/**
 * Where an oracle accepts less than the promises say. Each entry has the sentence of the manual that states the limit, and a
 * schedule that fails without the exemption: its simulation, and its name or seed.
 */
export const EXEMPTIONS = {
  // Delivery
  resumeAtCheckpoint: {
    page: 'docs/reference/promises.md',
    sentence:
      'The events that were handled since the last checkpoint are repeated if the pipeline restarts before it has saved the next one.',
    neededBy: [
      'delivery',
      'seed 54033984: a checkpoint that had timed out arrived while the next owner was starting',
    ],
  },
  repeatedDeadLetter: {
    page: 'docs/reference/promises.md',
    sentence:
      'An event that was being parked, or handled from the dead-letter table, at the time of a crash can be delivered again.',
    neededBy: ['delivery', 'a process is killed before it can record a handled dead letter'],
  },
  unrecordedInsert: {
    page: 'docs/guides/verify.md',
    sentence: 'An id is not known to be used if both the log and the history have lost its event.',
    neededBy: ['recovery', 'a failover takes the history back with the outbox, and its ids are taken again'],
  },
  unrecordedId: {
    page: 'docs/reference/upgrading.md',
    sentence:
      'Such an id counts as used if it is at most 1,000, and either its row was there at the upgrade or all known ids are at least twice as high.',
    neededBy: ['recovery', 'a very low id commits late, after a time without a history'],
  },
  vagueRecord: {
    page: 'docs/guides/verify.md',
    sentence:
      'Where ids have come again, or a repair suspects that, an event whose record has lost its key, or never had one, can be repeated under a new idempotency key.',
    neededBy: ['recovery', 'a replay repeats a forgotten event of a table whose ids have come again'],
  },
  undoneErasure: {
    page: 'docs/guides/erasing.md',
    sentence:
      'A restore or a failover that takes the outbox or the SQL store back to before an erasure undoes that part of it.',
    neededBy: ['recovery', 'a restore of the SQL store undid an erasure'],
  },
  erasedWithoutHistory: {
    page: 'docs/reference/upgrading.md',
    sentence:
      'A process of 0.7.0 without a history does not know of erasures, and delivers whatever it reads from the log.',
    neededBy: ['recovery', 'a process without a history read an erased event again'],
  },
  changedErasedRow: {
    page: 'docs/guides/erasing.md',
    sentence:
      'A row that is updated or corrected in the meantime counts as a new event, and can be delivered.',
    neededBy: ['recovery', 'an erased row was corrected instead of deleted'],
  },
  erasedWithoutKey: {
    page: 'docs/guides/erasing.md',
    sentence:
      'An event whose key could not be read is found only if its row is still there and has been corrected.',
    neededBy: ['recovery', 'an event without a key shares its id with an erased one'],
  },
  repeatedSuspect: {
    page: 'docs/reference/promises.md',
    sentence:
      'During the search for an event that crashes the process, an event settles only when the SQL store has recorded the end of its call.',
    neededBy: ['delivery', 857],
  },
  repeatedSuffix: {
    page: 'docs/reference/promises.md',
    sentence:
      'Any change of owner repeats the events whose progress the former owner did not save, as a crash does.',
    neededBy: [
      'delivery',
      'seed 5028173: a hold was reported as applied by a session that had ended meanwhile',
    ],
  },
  leftOut: {
    page: 'docs/reference/promises.md',
    sentence:
      "An event that an operator or `onFailure: 'skip'` has skipped or discarded counts as settled, and the later events of its key pass it.",
    neededBy: ['projections', 'a row that was discarded without a key came back once it was corrected'],
  },
  needsOperator: {
    page: 'docs/reference/promises.md',
    sentence: 'A parked or halted key waits for an operator, unless a retry schedule applies to it.',
    neededBy: ['delivery', 'a key is parked without a retry schedule'],
  },
  fullWindow: {
    page: 'docs/reference/promises.md',
    sentence:
      'With `maxPerKey`, or at `parking.limits`, a stuck key keeps its events in the window (10,000 events by default).',
    neededBy: ['delivery', 'a stuck key fills the window'],
  },
  fullKey: {
    page: 'docs/reference/promises.md',
    sentence: "With `overflow: 'pause'`, reading also stops when one key reaches `maxPerKey`.",
    neededBy: ['delivery', 'a stuck key reaches maxPerKey'],
  },
  noFreeCall: {
    page: 'docs/reference/promises.md',
    sentence:
      'Handlers that do not end can take every call that `concurrency` or `parking.concurrency` allows, and other keys then wait.',
    neededBy: ['delivery', 'a hung handler has the only call'],
  },
  sharedBatch: {
    page: 'docs/reference/promises.md',
    sentence: 'The keys of a batch wait for its call, and for the calls that split it after a failure.',
    neededBy: ['delivery', 'half of a failed batch hangs'],
  },
  retriedWhole: {
    page: 'docs/reference/promises.md',
    sentence:
      "With `onFailure: 'skip'` and batches of one key, a healthy event behind a bad one of its key waits for two rounds of retries: the batch's, and then the bad event's.",
    neededBy: ['delivery', 'a batch of one key begins with a bad event'],
  },
  crashSearch: {
    page: 'docs/reference/promises.md',
    sentence: 'During the search for an event that crashes the process, each call holds up all other keys.',
    neededBy: ['delivery', 'a suspect hangs'],
  },
  formerOwnerWaits: {
    page: 'docs/reference/promises.md',
    sentence: 'A process that has lost ownership cannot take over again until its handlers have ended.',
    neededBy: ['delivery', 'a former owner has a hung handler'],
  },
  catchUpWindow: {
    page: 'docs/reference/promises.md',
    sentence:
      "If such an event fails after a change of owner, the pipeline reads the log up to that key's dead letters, even if the window is full.",
    neededBy: ['delivery', 'a repeated event fails a window ahead of its dead letter'],
  },
  overlapWithFormerOwner: {
    page: 'docs/reference/promises.md',
    sentence:
      "Handlers that are running when a process freezes, is disconnected or loses ownership continue until they observe `ctx.signal`, and can overlap with the new owner's.",
    neededBy: ['delivery', 'a frozen process called handlers before it noticed the new owner'],
  },
  shortFreeze: {
    page: 'docs/reference/promises.md',
    sentence:
      'A takeover during a freeze of a second or less is noticed only when the process next hears from a server.',
    neededBy: ['delivery', 'a standby takes over during a short freeze'],
  },
  unreadHold: {
    page: 'docs/reference/promises.md',
    sentence:
      'A new pause or hold takes effect only when the owner has read it, which is delayed while the owner is frozen or cannot reach the store that has it.',
    neededBy: ['delivery', 'a key is held while the offset store is away'],
  },
  raisedThreshold: {
    page: 'docs/guides/failures.md',
    sentence:
      'Each reopening takes ten times as many newly failing keys as the one before, until 10 calls in a row have succeeded or no new key has failed for 10 seconds. An outage of fewer keys during that time does not open the breaker, so those keys use up their attempts.',
    neededBy: ['delivery', 'a second outage follows the first at once'],
  },

  // Groups
  beyondWindow: {
    page: 'docs/guides/groups.md',
    sentence: 'Groups take turns only among the events in the window.',
    neededBy: ['groups', 'a slow group fills the window'],
  },
  fullShare: {
    page: 'docs/guides/groups.md',
    sentence:
      'A call that never ends keeps its slot in that quarter, so set `handlerTimeout` and pass `ctx.signal` on.',
    neededBy: ['groups', 149],
  },
  fullGroup: {
    page: 'docs/guides/groups.md',
    sentence:
      'Retries, calls for dead letters, and timed-out calls that are still running count towards these limits.',
    neededBy: ['delivery', 'a hung handler has the only call of its group'],
  },
  fewFailingKeys: {
    page: 'docs/guides/groups.md',
    sentence: 'If fewer keys fail, they are retried and parked as they would be without groups.',
    neededBy: ['groups', 'a group with two keys is down'],
  },

  // Recovery
  beforeHistory: {
    page: 'docs/reference/promises.md',
    sentence: 'Rows that are older than the history, or that were delivered without one, are not checked.',
    neededBy: [
      'recovery',
      'the offset was lost during a start, and the checkpoint came back with the new timeline',
    ],
  },
  deletedWithoutTrace: {
    page: 'docs/reference/promises.md',
    sentence:
      'An event that the history never recorded, and whose row was deleted, is reported only if something shows that the outbox deletes its rows.',
    neededBy: ['recovery', 'the table is truncated during a gap'],
  },
  noFingerprint: {
    page: 'docs/guides/verify.md',
    sentence: 'The doubt also arises if no delivered row can be compared in full',
    neededBy: [
      'recovery',
      'the only recorded row was undeliverable, and is corrected before the log is lost',
    ],
  },
  undeletedRow: {
    page: 'docs/guides/verify.md',
    sentence: 'A failover can bring back a deleted row whose event has expired from the history.',
    neededBy: ['recovery', 'a failover brings back a pruned row that the history has forgotten'],
  },
  unrecordedRange: {
    page: 'docs/guides/verify.md',
    sentence:
      'The comparison also fails if a crash just before the failover has kept a settled event out of the history.',
    neededBy: ['recovery', 'a failover follows a crash that has kept a settled event out of the history'],
  },
  outdatedAnswer: {
    page: 'docs/reference/promises.md',
    sentence: 'A command answers for the moment at which it read the log and the stores.',
    neededBy: ['recovery', 'a failover loses commits that a running replay has read'],
  },
  pendingThenLost: {
    page: 'docs/reference/promises.md',
    sentence: 'A command answers for the moment at which it read the log and the stores.',
    neededBy: ['recovery', 'the log is lost while verify runs'],
  },
  acceptedLoss: {
    page: 'docs/guides/verify.md',
    sentence: 'Then run `strandline verify --accept`, so that the possible loss is not reported again.',
    neededBy: ['recovery', 'a failover kept the list of a repair and lost its doubts'],
  },
  keylessRow: {
    page: 'docs/reference/promises.md',
    sentence:
      'A row that was parked because its key cannot be read has no place in the order of any key until it gets a key.',
    neededBy: ['recovery', 'a corrected row parked its new key from before an event that was held'],
  },
  confirmedRepair: {
    page: 'docs/guides/verify.md',
    sentence:
      'The repair asks for confirmation if it abandons a log that still exists or moves the pipeline to another database, or if it may deliver a row twice or after newer events of its key.',
    neededBy: ['recovery', 'the offset goes back into a skipped part, and a repair delivers the rest of it'],
  },
  unplacedLoss: {
    page: 'docs/reference/promises.md',
    sentence:
      'A replay leaves out the commits that the database lost, unless they were delivered by a snapshot or a repair, or before a move to another database.',
    neededBy: ['recovery', 'a failover lost a row without a key that a repair had read'],
  },
  expiredLoss: {
    page: 'docs/guides/projections.md',
    sentence: 'The row of an expired event whose commit a failover has lost counts as deleted too.',
    neededBy: [
      'recovery',
      'a failover loses an expired row that a repair has parked, and its id stays unused',
    ],
  },
  lostDeadLetter: {
    page: 'docs/reference/promises.md',
    sentence:
      'A repair cannot order the dead letter of a lost commit, because its row is gone, so rows that the repair repeats can arrive after it.',
    neededBy: ['projections', 'a repair repeated a row behind the dead letter of a lost commit'],
  },
  unnoticedRestore: {
    page: 'docs/reference/promises.md',
    sentence:
      "If the offset and the checkpoint differ at a start, or the SQL store's server has changed or restarted, the pipeline resumes from the checkpoint. That repeats the events whose dead letters, history or inbox effects may be gone.",
    neededBy: ['recovery', 'a second restore came while a key was repeating its events'],
  },
  lostHold: {
    page: 'docs/reference/promises.md',
    sentence: 'A pause or hold that no running owner had applied yet is lost without a warning.',
    neededBy: ['recovery', 'a failover loses a hold that no owner has seen'],
  },
  failedDeletion: {
    page: 'docs/guides/cleaning-up.md',
    sentence:
      'After a deletion that has failed, or that a restore has undone, a replay waits for up to a minute.',
    neededBy: ['recovery', 'a call to the store fails during a deletion by pruning'],
  },
  undoneDeletion: {
    page: 'docs/guides/cleaning-up.md',
    sentence:
      'After a deletion that has failed, or that a restore has undone, a replay waits for up to a minute.',
    neededBy: [
      'recovery',
      'a failover brings back the announcement of a deletion, and a replay waits until it has lapsed',
    ],
  },
  unacceptedReformat: {
    page: 'docs/runbooks/schema-change.md',
    sentence: 'Until you accept the new texts, keys cannot be rebuilt, and a repair stops to ask.',
    neededBy: ['recovery', 'a repair reads a reformatted row whose text is restored before it is handled'],
  },
  unreplayableRange: {
    page: 'docs/guides/replay.md',
    sentence:
      'A range with missing events is refused before anything is delivered, unless you add `--allow-incomplete`.',
    neededBy: ['recovery', 'the log is released while a replay that allows omissions is interrupted'],
  },
  expiredEvents: {
    page: 'docs/guides/replay.md',
    sentence:
      'Once events have expired from the history, a replay from `earliest` warns and exits with 5; `--from-table` takes them, and all events before a gap, from the outbox.',
    neededBy: ['recovery', 'an abandoned plan does not excuse a row that a new server omits'],
  },

  // Rebuilds
  refusedOnTheWay: {
    page: 'docs/guides/replay.md',
    sentence:
      'A replay that is already running stops with the same error if it meets a lost log or a repair, or cannot finish a key that it has begun.',
    neededBy: ['projections', 'a failover during a rebuild lost every row'],
  },
  onlyInLog: {
    page: 'docs/guides/cleaning-up.md',
    sentence:
      'If rows were deleted before a replay began, or the table has no rows left, a lost log can keep the replay from finishing.',
    neededBy: ['projections', 'a range that began and ended at a repair lacked its rows'],
  },
  ranMeanwhile: {
    page: 'docs/guides/operating.md',
    sentence:
      'If a handler call goes on for five more seconds, or the owner does not reply, the action still takes place.',
    neededBy: ['projections', 'a key is discarded while its dead letters run, and then rebuilt'],
  },
} as const;

export type Exemption = keyof typeof EXEMPTIONS;

export function isExemption(name: string): name is Exemption {
  return Object.hasOwn(EXEMPTIONS, name);
}

/** The exemptions that one schedule has used. */
export interface Usage {
  readonly excused: Set<Exemption>;
  readonly allowedFor: Set<Exemption>;
  /** The schedule is played without this one. */
  readonly withdrawn: Exemption | null;
}

/** A thread has one clock, and so plays one schedule at a time. */
let usage: Usage = { excused: new Set(), allowedFor: new Set(), withdrawn: null };

/** Returns the record that the next schedule fills. */
export function trackUsage(withdrawn: Exemption | null): Usage {
  usage = { excused: new Set(), allowedFor: new Set(), withdrawn };
  return usage;
}

/**
 * Excuses a violation, and counts the schedule. Call it only once the violation is established, as in
 * `if (isLate && !exempt(...)) broken(...)`. If two exemptions cover a violation, the first one is counted.
 */
export function exempt(name: Exemption, applies: boolean): boolean {
  return use(usage.excused, name, applies);
}

/**
 * Relaxes a later check, or changes the schedule, before any violation is known. For example, the oracle forgets a hold that a
 * failover may have lost. The schedule counts only if it fails when it is played again without the exemption.
 */
export function allowFor(name: Exemption, applies: boolean): boolean {
  return use(usage.allowedFor, name, applies);
}

function use(used: Set<Exemption>, name: Exemption, applies: boolean): boolean {
  if (!applies || name === usage.withdrawn) return false;
  used.add(name);
  return true;
}
