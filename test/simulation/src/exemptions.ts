/** Where an oracle accepts less than the promises say, with the sentence of the manual that states the limit. */
export const EXEMPTIONS = {
  // Delivery
  resumeAtCheckpoint: {
    page: 'docs/reference/rare-faults.md',
    sentence: 'Those events are repeated if the pipeline restarts before the next checkpoint.',
  },
  repeatedDeadLetter: {
    page: 'docs/reference/promises.md',
    sentence:
      'An event that was being parked, or handled from the dead-letter table, at the time of a crash can be delivered again.',
  },
  placeOfRepair: {
    page: 'docs/guides/replay.md',
    sentence: 'The rows of a repair all lie where it took place, so a range has all of them or none.',
  },
  repeatedSuspect: {
    page: 'docs/reference/promises.md',
    sentence:
      'During the search for an event that crashes the process, an event settles only when the SQL store has recorded the end of its call.',
  },
  repeatedSuffix: {
    page: 'docs/reference/promises.md',
    sentence:
      'Any change of owner repeats the events whose progress the former owner did not save, as a crash does.',
  },
  leftOut: {
    page: 'docs/reference/promises.md',
    sentence:
      "An event that an operator or `onFailure: 'skip'` has skipped or discarded counts as settled, and the later events of its key pass it.",
  },
  needsOperator: {
    page: 'docs/reference/promises.md',
    sentence: 'A parked or halted key waits for an operator, unless a retry schedule applies to it.',
  },
  fullWindow: {
    page: 'docs/reference/promises.md',
    sentence:
      "Without `deadLetters`, with `overflow: 'pause'` or `maxPerKey`, or at `parking.limits`, a stuck key keeps its events in the window (10,000 events by default).",
  },
  fullKey: {
    page: 'docs/reference/promises.md',
    sentence: "With `overflow: 'pause'`, reading also stops when one key reaches `maxPerKey`.",
  },
  noFreeCall: {
    page: 'docs/reference/promises.md',
    sentence:
      'Handlers that do not end can take every call that `concurrency` or `parking.concurrency` allows, and other keys then wait.',
  },
  sharedBatch: {
    page: 'docs/reference/promises.md',
    sentence: 'The keys of a batch wait for its call, and for the calls that split it after a failure.',
  },
  retriedWhole: {
    page: 'docs/reference/promises.md',
    sentence:
      "With `onFailure: 'skip'` and batches of one key, a healthy event behind a bad one of its key waits for two rounds of retries: the batch's, and then the bad event's.",
  },
  crashSearch: {
    page: 'docs/reference/promises.md',
    sentence: 'During the search for an event that crashes the process, each call holds up all other keys.',
  },
  formerOwnerWaits: {
    page: 'docs/reference/promises.md',
    sentence: 'A process that has lost ownership cannot take over again until its handlers have ended.',
  },
  catchUpWindow: {
    page: 'docs/reference/promises.md',
    sentence:
      "After a change of owner, a failed event makes the pipeline read on to its key's dead letters, even if the window is full.",
  },
  overlapWithFormerOwner: {
    page: 'docs/reference/promises.md',
    sentence:
      "Handlers that are running when a process freezes, is disconnected or loses ownership continue until they observe `ctx.signal`, and can overlap with the new owner's.",
  },
  shortFreeze: {
    page: 'docs/reference/rare-faults.md',
    sentence:
      'A takeover during a freeze of a second or less is noticed only when the process next hears from a server.',
  },
  unreadHold: {
    page: 'docs/reference/promises.md',
    sentence:
      'An owner that is frozen, or cannot reach the store of the pause and holds, applies a new one only when it has read it.',
  },
  raisedThreshold: {
    page: 'docs/reference/rare-faults.md',
    sentence:
      'each reopening takes ten times as many new keys, until 10 calls in a row have succeeded or no new key has failed for 10 seconds. An outage of fewer keys during that time does not open it, so they use up their attempts.',
  },

  // Groups
  beyondWindow: {
    page: 'docs/guides/groups.md',
    sentence: 'Groups take turns only among the events in the window.',
  },
  fullGroup: {
    page: 'docs/guides/groups.md',
    sentence: 'Retries, dead letters and timed-out calls count.',
  },
  fewFailingKeys: {
    page: 'docs/guides/groups.md',
    sentence: 'Fewer failing keys are retried and parked as usual.',
  },

  // Recovery
  beforeHistory: {
    page: 'docs/reference/promises.md',
    sentence: 'Rows that are older than the history, or committed while it was off, are not checked.',
  },
  deletedWithoutTrace: {
    page: 'docs/reference/promises.md',
    sentence:
      'An event that the history never recorded, and whose row was deleted, is reported only if something shows that the outbox deletes its rows.',
  },
  disguisedRow: {
    page: 'docs/reference/rare-faults.md',
    sentence:
      'A new row can pass for an old one with its id if that is older than the history, or was undeliverable, has expired, and had the same key or none.',
  },
  takenForSkipped: {
    page: 'docs/reference/rare-faults.md',
    sentence:
      "After `offsets set` has skipped rows, a row that a new server's log omits can pass for one of them, and the pipeline then only warns.",
  },
  uncheckedLog: {
    page: 'docs/reference/rare-faults.md',
    sentence:
      '**Replay instead of moving the offset back** over a change of server, because only the log after the offset is checked against the table.',
  },
  undeletedRow: {
    page: 'docs/reference/rare-faults.md',
    sentence:
      'A deleted row that a failover or restore brings back counts as missing, which can stop a start, and a repair repeats it, if the history is in another database and its entry has expired.',
  },
  supersededRow: {
    page: 'docs/reference/rare-faults.md',
    sentence:
      'A skipped event counts as delivered once a new row with its id has been read, also if a failover then brings the old row back.',
  },
  foundAfterRepair: {
    page: 'docs/reference/rare-faults.md',
    sentence:
      'If `offsets set` moves back to an event whose row a repair could not find, that event follows the rows of the repair.',
  },
  deletedDuringRepair: {
    page: 'docs/reference/rare-faults.md',
    sentence: 'A row that is deleted during a repair is reported when the repair reaches it, and not before.',
  },
  outdatedAnswer: {
    page: 'docs/reference/promises.md',
    sentence:
      'A failover, restore, truncation or lost offset while a command runs can make its answer out of date, or make it wait for commits that were lost.',
  },
  pendingThenLost: {
    page: 'docs/reference/promises.md',
    sentence:
      'An event that is still in the log counts as safe. If the log is lost while the command runs, only the next start or `verify` may report that event.',
  },
  acceptedLoss: {
    page: 'docs/guides/verify.md',
    sentence: 'Then run `strandline verify --accept`, so that the possible loss is not reported again.',
  },
  keylessRow: {
    page: 'docs/reference/promises.md',
    sentence: 'A parked row whose key is unknown is ordered with no key until it gets one.',
  },
  confirmedRepair: {
    page: 'docs/guides/verify.md',
    sentence:
      'The repair asks first if it gives up a log or moves to another database, or may deliver a row twice or after newer events of its key.',
  },
  lateInReplay: {
    page: 'docs/reference/rare-faults.md',
    sentence:
      'A row that a repair has warned of as following newer events can be replayed behind them, also if the handler had got it earlier.',
  },
  unplacedLoss: {
    page: 'docs/reference/rare-faults.md',
    sentence:
      'A replay leaves out the commits that the database lost, unless they were delivered by a snapshot or a repair, or before a move to another database.',
  },
  expiredLoss: {
    page: 'docs/reference/rare-faults.md',
    sentence: 'A lost commit whose entry had expired counts as deleted, which prevents rebuilds.',
  },
  lostDeadLetter: {
    page: 'docs/reference/rare-faults.md',
    sentence:
      "The dead letter of a lost commit has no place in a repair's order, so rows that the repair repeats can follow it.",
  },
  restoredSetOffset: {
    page: 'docs/reference/rare-faults.md',
    sentence:
      'An offset that an operator has set overrides the checkpoint, also when a restore of the offset store brings it back.',
  },
  unnoticedRestore: {
    page: 'docs/reference/promises.md',
    sentence:
      "If the offset and the checkpoint differ at a start, or the SQL store's server has changed or restarted, the pipeline resumes from the checkpoint. That repeats the events whose dead letters, history or inbox effects may be gone.",
  },
  lostHold: {
    page: 'docs/reference/promises.md',
    sentence: 'One that no running owner had applied yet is lost unnoticed.',
  },
  forgottenNeighbour: {
    page: 'docs/guides/cleaning-up.md',
    sentence:
      'After the outbox has moved to another server, also list the pipelines that have not followed yet, because the pruner may not recognize them.',
  },
  prunedUnderOldId: {
    page: 'docs/guides/cleaning-up.md',
    sentence: 'Ids must not be reused.',
  },
  failedDeletion: {
    page: 'docs/guides/cleaning-up.md',
    sentence: 'After a failed deletion, a replay waits for up to a minute.',
  },
  undoneDeletion: {
    page: 'docs/reference/rare-faults.md',
    sentence:
      'If a failover or restore takes the SQL store back to the middle of a deletion by pruning, a replay waits for up to a minute.',
  },
  unacceptedReformat: {
    page: 'docs/runbooks/schema-change.md',
    sentence:
      'Any other row looks like a new one with a reused id: its key cannot be rebuilt, and a repair stops to ask.',
  },
  unreplayableRange: {
    page: 'docs/guides/replay.md',
    sentence:
      'A range with missing events is refused before anything is delivered, unless you add `--allow-incomplete`.',
  },
  expiredEvents: {
    page: 'docs/guides/replay.md',
    sentence:
      'Once events have expired from the history, a replay from `earliest` warns and exits with 5; `--from-table` takes them, and all events before a gap, from the outbox.',
  },

  // Rebuilds
  refusedOnTheWay: {
    page: 'docs/guides/replay.md',
    sentence:
      'A replay that meets a lost log or a repair on the way, or cannot finish a key that it has begun, stops with the same error.',
  },
  onlyInLog: {
    page: 'docs/guides/cleaning-up.md',
    sentence:
      'If rows were deleted before it began, or none are left, a lost log can keep it from finishing.',
  },
  ranMeanwhile: {
    page: 'docs/guides/operating.md',
    sentence:
      'If the key is being delivered, a skip or discard takes up to two seconds to stop it. Events that ran meanwhile count as handled.',
  },
} as const;

/** Marks the place in an oracle at which an exemption applies. */
export function exempt(_name: keyof typeof EXEMPTIONS, applies: boolean): boolean {
  return applies;
}
