import type { SimulationName } from './simulations.js';

/** A deliberate one-line fault in the product, which a schedule must detect. */
export interface Mutation {
  readonly name: string;
  /** A path in the build, as `<package>/<file>`. */
  readonly file: string;
  /** Must occur exactly once in the file. */
  readonly line: string;
  readonly becomes: string;
}

const delivery: readonly Mutation[] = [
  {
    name: 'the watermark is what was received, not what is settled',
    file: 'core/watermark.js',
    line: 'return this.#reached.position;',
    becomes: 'return (this.#newest ?? this.#reached).position;',
  },
  {
    name: 'the end of a transaction settles its last row',
    file: 'core/watermark.js',
    line: 'else if (position === this.#newest.position)',
    becomes: 'else if (false)',
  },
  {
    name: 'a run of settled positions is forgotten when its neighbours join',
    file: 'core/watermark.js',
    line: 'joined = this.#joinedRun(mark, after);',
    becomes: 'joined = after;',
  },
  {
    name: 'one event more than was handled is settled',
    file: 'core/strand-table.js',
    line: 'this.#settle(strand, strand.inFlight);',
    becomes: 'this.#settle(strand, Math.min(strand.length, strand.inFlight + 1));',
  },
  {
    name: 'a head in backoff is passed over',
    file: 'core/executor.js',
    line: 'if (delay === null) {',
    becomes:
      'if (delay !== null) { this.strands.move(strand, "exhausted"); this.failures.skip(strand); return { outcome: "retry", dueAt: now }; } if (delay === null) {',
  },
  {
    name: 'a failed event is put at the end of its strand',
    file: 'core/executor.js',
    line: 'strand.tryAgainAt(now + Math.max(delay, notBefore));',
    becomes:
      'strand.push(strand.shift()); strand.failed(error, now); strand.tryAgainAt(now + Math.max(delay, notBefore));',
  },
  {
    name: 'a key that runs is ready for another turn',
    file: 'core/strand-table.js',
    line: 'const { key } = entry.event;',
    becomes:
      'const { key } = entry.event; if (this.get(key)?.state === "running") this.#live.push(this.get(key));',
  },
  {
    name: 'a turn that takes too long lets the next one of its key begin',
    file: 'core/strand-table.js',
    line: "if (next === 'ready')",
    becomes: "if (next === 'ready' || next === 'stuck')",
  },
  {
    name: 'a strand with events left is lost after its turn',
    file: 'core/strand-table.js',
    line: 'if (strand.length > 0)',
    becomes: 'if (strand.length > 1)',
  },
  {
    name: 'what follows of a parked key is handled',
    file: 'core/executor.js',
    line: 'if (this.parked.size > 0 && this.parked.append(entry))',
    becomes: 'if (false)',
  },
  {
    name: 'events overtake each other on their strand',
    file: 'core/strand.js',
    line: 'this.#tail.next = entry;',
    becomes:
      '{ entry.next = this.#head.next; this.#head.next = entry; if (entry.next !== null) entry = this.#tail; }',
  },
  {
    name: 'the breaker never opens',
    file: 'core/circuit-breaker.js',
    line: 'if (streak.keys.size < this.#threshold || !mayOpen)',
    becomes: 'if (true)',
  },
  {
    name: 'an outage spends attempts',
    file: 'delivery/engine/call-gate.js',
    line: 'if (!excused)',
    becomes: 'if (true)',
  },
  {
    name: 'probes do not back off',
    file: 'core/circuit-breaker.js',
    line: 'Math.min(this.#policy.maxProbeDelay, this.#probeDelay * PROBE_BACKOFF)',
    becomes: 'this.#probeDelay',
  },
  {
    name: 'an open breaker never probes',
    file: 'delivery/engine/destination.js',
    line: 'const probeAt = urgent ? now : (breaker?.nextProbeAt ?? now);',
    becomes: 'const probeAt = Infinity;',
  },
  {
    name: 'a success does not close the breaker',
    file: 'core/circuit-breaker.js',
    line: 'if (call < this.#firstOfOutage)',
    becomes: 'if (true)',
  },
  {
    name: 'poison keys open the breaker again after a success',
    file: 'core/circuit-breaker.js',
    line: 'if (head.isPoison || head.firstCall <= this.#lastSuccess)',
    becomes: 'if (head.isPoison)',
  },
  {
    name: 'a successful probe does not raise the threshold',
    file: 'core/circuit-breaker.js',
    line: 'if (call > this.#lastBeforeOpening)',
    becomes: 'if (false)',
  },
  {
    name: 'a run of successes does not restore the threshold',
    file: 'core/circuit-breaker.js',
    line: 'if (this.#successesToRestore === 0)',
    becomes: 'if (false)',
  },
  {
    name: 'a quiet period does not restore the threshold',
    file: 'core/circuit-breaker.js',
    line: 'if (now - this.#activeAt > QUIET)',
    becomes: 'if (false)',
  },
  {
    name: 'a parked key waits for an operator after a retryable error',
    file: 'delivery/dead-letters/failure.js',
    line: '!(isRecoverable || slowRetry.permanent)',
    becomes: '!slowRetry.permanent',
  },
  {
    name: 'a deferred key is never woken',
    file: 'delivery/engine/outcomes.js',
    line: 'executor.defer(strand, dueAt);',
    becomes: 'executor.defer(strand, dueAt); return;',
  },
  {
    name: 'a slow commit takes back the progress saved meanwhile',
    file: 'delivery/engine/committer.js',
    line: '{ ...records, ...ahead });',
    becomes: 'records);',
  },
  {
    name: 'the completed set is dropped',
    file: 'delivery/engine/committer.js',
    line: 'completed: checkpoint.completed };',
    becomes: 'completed: [] };',
  },
  {
    name: 'the completed set of an earlier owner is dropped',
    file: 'delivery/session/already-settled.js',
    line: 'const rest = this.remaining;',
    becomes: 'const rest = [];',
  },
  {
    name: 'the event at the watermark is delivered again',
    file: 'delivery/session/already-settled.js',
    line: 'if (this.#compare(position, this.#watermark) <= 0)',
    becomes: 'if (this.#compare(position, this.#watermark) < 0)',
  },
  {
    name: 'positions are compared as text',
    file: 'delivery/session/already-settled.js',
    line: 'this.#compare = compare;',
    becomes: 'this.#compare = (a, b) => (a < b ? -1 : a > b ? 1 : 0);',
  },
  {
    name: 'the log is released before the offset is saved',
    file: 'delivery/session/session.js',
    line: 'this.committer.hurry();',
    becomes: 'this.committer.hurry(); this.stream.confirm(this.executor.progress.watermark);',
  },
  {
    name: 'the window has no limit',
    file: 'delivery/session/backpressure.js',
    line: 'if (isFull && progress.unsettled > 0 && catchUp?.waitsForLog !== true)',
    becomes: 'if (false)',
  },
  {
    name: 'a former owner goes on',
    file: 'delivery/session/shutdown.js',
    line: 'this.#begun.resolve();',
    becomes: 'if (error instanceof OwnershipLostError) return; this.#begun.resolve();',
  },
  {
    name: 'an owner in doubt goes on',
    file: 'delivery/engine/dispatcher.js',
    line: 'if (guard.unconfirmedAt(wall))',
    becomes: 'if (guard.unconfirmedAt(wall) && false)',
  },
  {
    name: 'a suspect is called though doubt has come up while it was noted',
    file: 'delivery/dead-letters/crash-detector.js',
    line: 'await guard.untilConfirmed(this.#aborted.signal);',
    becomes: '',
  },
  {
    name: 'a session that calls no handler counts as a crash',
    file: 'test-kit/dead-letter-rows.js',
    line: '{ epoch, running: false, watermark,',
    becomes: '{ epoch, running: true, watermark,',
  },
  {
    name: 'one crash is enough to blame an event',
    file: 'delivery/dead-letters/crash-detector.js',
    line: 'const CONCLUSIVE = 2;',
    becomes: 'const CONCLUSIVE = 1;',
  },
  {
    name: 'a process that stood still trusts its memory',
    file: 'delivery/engine/ownership-guard.js',
    line: 'const STALL = 1_000;',
    becomes: 'const STALL = Infinity;',
  },
  {
    name: 'only the wall clock shows a stall',
    file: 'delivery/engine/ownership-guard.js',
    line: 'Math.max(now - this.#seen, wall - this.#seenWall)',
    becomes: 'wall - this.#seenWall',
  },
  {
    name: 'the epoch is forgotten',
    file: 'stores/local/memory-offsets.js',
    line: 'if (stored !== undefined && stored.epoch > offset.epoch)',
    becomes: 'if (false)',
  },
  {
    name: 'a late claim replaces the identity of a newer offset',
    file: 'stores/local/claimed-offset.js',
    line: 'isOutdated ? stored.identity : seed.identity',
    becomes: 'seed.identity',
  },
  {
    name: 'a command counts as applied by a session that began during it',
    file: 'delivery/commands/controls.js',
    line: 'current.every((one) => sessions.includes(one))',
    becomes: 'sessions.length > 0',
  },
  {
    name: 'a late commit is taken for a new one',
    file: 'stores/local/memory-offsets.js',
    line: 'if (!isLost && stored.revision >= offset.revision)',
    becomes: 'if (false)',
  },
  {
    name: 'a head is settled before it is stored',
    file: 'delivery/dead-letters/head-writer.js',
    line: 'parked.divertFollowers(strand);',
    becomes: 'failures.skip(strand); return "stored";',
  },
  {
    name: 'letters of an earlier run park their key before the log has come to them',
    file: 'delivery/dead-letters/catch-up.js',
    line: 'if (precedesLog(position))',
    becomes: 'if (true)',
  },
  {
    name: 'letters are handled beside live events of their key',
    file: 'delivery/dead-letters/released-keys.js',
    line: 'if (live !== undefined || !holds.mayRun(key) ||',
    becomes: 'if (!holds.mayRun(key) ||',
  },
  {
    name: 'events that have settled since the checkpoint are forgotten',
    file: 'delivery/checkpoint/ahead.js',
    line: 'ahead?.server === server ?',
    becomes: 'false ?',
  },
  {
    name: 'letters are handled while what was live before them is not saved',
    file: 'delivery/dead-letters/releaser.js',
    line: 'committer.savedSettled >= settled',
    becomes: 'true',
  },
  {
    name: 'the offset shows only parked keys as waiting in the table',
    file: 'delivery/dead-letters/dead-letter-queue.js',
    line: 'return this.#keys.size > 0;',
    becomes: "return this.#keys.in('parked').size > 0;",
  },
  {
    name: 'a key is live again before the log has brought its letters',
    file: 'delivery/dead-letters/releaser.js',
    line: 'return furthest !== null &&',
    becomes: 'return false &&',
  },
  {
    name: 'what the log has passed before the start is waited for',
    file: 'delivery/dead-letters/catch-up.js',
    line: 'if (stream.compare(this.#logAt.position, position) < 0)',
    becomes:
      'if (this.#logAt.position === stream.offset.watermark || stream.compare(this.#logAt.position, position) < 0)',
  },
  {
    name: 'a key that comes to live takes its turn though it is held',
    file: 'core/strand-table.js',
    line: 'if (this.#isHeld(strand.key))',
    becomes: 'if (false)',
  },
  {
    name: 'a key goes on after its turn though it is held',
    file: 'core/strand-table.js',
    line: "this.move(strand, this.#isHeld(strand.key) ? 'held' : 'ready');",
    becomes: "this.move(strand, 'ready');",
  },
  {
    name: 'an owner begins before it knows what is held',
    file: 'delivery/runners/ownership.js',
    line: 'const controls = await request.controls.load(progress.offset ?? stream.offset);',
    becomes: 'const controls = { revision: 0, paused: null, held: [] };',
  },
  {
    name: 'what is ordered elsewhere is not looked at',
    file: 'delivery/session/control-sync.js',
    line: 'if (found === null)',
    becomes: 'if (true)',
  },
  {
    name: 'an order is obeyed before it is stored, and not after',
    file: 'delivery/session/control-sync.js',
    line: 'holds.add([...keys].filter((key) => !before.has(key)));',
    becomes: 'holds.add(this.#temporary.keys());',
  },
  {
    name: 'what an operator skips takes what follows with it',
    file: 'core/failed-heads.js',
    line: 'strand.inFlight = 1;',
    becomes: 'strand.inFlight = strand.length;',
  },
  {
    name: 'a dead letter that has failed is marked as handled',
    file: 'delivery/dead-letters/loaded-pages.js',
    line: 'const retryAt = skips ||',
    becomes: 'this.#handled.add(letter); const retryAt = skips ||',
  },
  {
    name: 'a whole page is marked as handled after its first dead letter',
    file: 'delivery/dead-letters/loaded-pages.js',
    line: 'page.letters.slice(page.marked, page.strand.settled)',
    becomes: 'page.letters.slice(page.marked)',
  },
  {
    name: 'an unloaded strand stays in its queue',
    file: 'core/strand-table.js',
    line: 'this.#leave(strand);\n        this.#remove(strand);',
    becomes: 'this.#remove(strand);',
  },
  {
    name: 'a page is unloaded during its call',
    file: 'delivery/dead-letters/loaded-pages.js',
    line: "if (state !== 'ready' && state !== 'backoff' && state !== 'held')",
    becomes: 'if (false)',
  },
  {
    name: 'a batch takes a key that stays in the ready queue',
    file: 'core/strand-table.js',
    line: '.remove(parts);',
    becomes: '.remove(parts.slice(0, 1));',
  },
  {
    name: 'a batch ignores its byte limit',
    file: 'core/batch-selection.js',
    line: 'if (bytes > maxBytes && size + count > 0)',
    becomes: 'if (false)',
  },
  {
    name: 'a retry is batched with healthy keys',
    file: 'core/batch-selection.js',
    line: 'strand.attempt > 0 !== isRetry',
    becomes: 'false',
  },
  {
    name: 'a split batch spends an attempt',
    file: 'core/cross-key-batches.js',
    line: "this.end(batch, 'threw');",
    becomes: "this.end(batch, 'threw'); for (const strand of batch.strands) strand.attempt += 1;",
  },
  {
    name: 'a successful half settles the other half of its last key',
    file: 'core/cross-key-batches.js',
    line: 'strands.settleFirst(strand, strand.inFlight);',
    becomes: 'strands.settleFirst(strand, strand.inFlight + 1);',
  },
  {
    name: 'the untested half of a batch is forgotten',
    file: 'core/cross-key-batches.js',
    line: 'this.#putBack(batch.untested.filter(({ strand }) => strand !== last));',
    becomes: '',
  },
  {
    name: 'a reported event is settled',
    file: 'delivery/engine/batch-outcomes.js',
    line: 'if (failure === undefined) {',
    becomes: 'if (true) {',
  },
  {
    name: 'a batch that reports and throws settles its other events',
    file: 'delivery/engine/batch-outcomes.js',
    line: 'this.#afterThrow(result, ctx, unblamed !== undefined);',
    becomes: 'this.#afterReturn(result, ctx);',
  },
  {
    name: 'a key with dead letters is probed from beyond the window',
    file: 'delivery/dead-letters/look-ahead.js',
    line: ' && this.#parts.keys.get(key) === undefined',
    becomes: '',
  },
  {
    name: 'an event that a shared transaction has put back is settled',
    file: 'delivery/engine/shared-outcomes.js',
    line: 'if (first === undefined) {',
    becomes: 'if (first === undefined || first.error === PUT_BACK) {',
  },
  {
    name: 'a failure in a shared transaction spends an attempt',
    file: 'delivery/engine/shared-context.js',
    line: 'asksForDelay ? error : RUN_ALONE',
    becomes: 'error',
  },
  {
    name: 'the events of a failed shared transaction run together again',
    file: 'delivery/engine/shared-outcomes.js',
    line: 'strand.isolate(0, strand.inFlight);',
    becomes: ';',
  },
  {
    name: 'all keys of an abandoned shared transaction wait for its effect',
    file: 'delivery/engine/shared-context.js',
    line: 'this.#options.keepOnly(originalOf(event).key);',
    becomes: '',
  },
];

const bursts: readonly Mutation[] = [
  {
    name: 'nothing is probed beyond the window',
    file: 'delivery/dead-letters/ahead-probes.js',
    line: 'const isNeeded = gate.outageFor > WINDOW_FIRST',
    becomes: 'const isNeeded = false',
  },
  {
    name: 'a successful probe from beyond the window is delivered again',
    file: 'delivery/dead-letters/ahead-probes.js',
    line: 'this.#settledAhead.add(event.position);',
    becomes: ';',
  },
  {
    name: 'a probe from beyond the window passes an earlier event of its key',
    file: 'delivery/dead-letters/look-ahead.js',
    line: 'const isNew = !sample.hasSeen(key);',
    becomes: 'const isNew = true;',
  },
  {
    name: 'later events do not make a key a probe',
    file: 'delivery/dead-letters/look-ahead.js',
    line: 'sample.repeat(key);',
    becomes: ';',
  },
  {
    name: 'the attempts of a probe start again in the window',
    file: 'delivery/dead-letters/ahead-probes.js',
    line: 'if (strand?.head.event === event)',
    becomes: 'if (false)',
  },
  {
    name: 'the attempts of an unloaded page start again',
    file: 'delivery/dead-letters/loaded-pages.js',
    line: 'stored.attempts = attempts;',
    becomes: '',
  },
  {
    name: 'saved attempts are not resumed',
    file: 'delivery/dead-letters/saved-attempts.js',
    line: 'executor.strands.resume(strand, saved.calls);',
    becomes: '',
  },
  {
    name: 'failing heads never overflow',
    file: 'delivery/dead-letters/isolation.js',
    line: 'if (queued.length > 0 || performance.now() < this.#headsAt)',
    becomes: 'if (true)',
  },
  {
    name: 'an outage overflows to the table',
    file: 'delivery/dead-letters/isolation.js',
    line: 'return (gate.isPaused || gate.outageFor > 0) && !isBlind;',
    becomes: 'return false;',
  },
  {
    name: 'no bad event is skipped behind an open breaker',
    file: 'delivery/engine/call-gate.js',
    line: ' && !isOnTrial',
    becomes: '',
  },
  {
    name: 'the successor of a skipped event is not probed',
    file: 'delivery/dead-letters/look-ahead.js',
    line: 'sample.remember(event);',
    becomes: ';',
  },
];

const waits: readonly Mutation[] = [
  {
    name: 'a held key stays in the log',
    file: 'delivery/dead-letters/waiting-keys.js',
    line: 'waited >= LEAST_WAIT && !this.#isHeldForWork(key)',
    becomes: 'false',
  },
  {
    name: 'a key in backoff stays in the log',
    file: 'delivery/dead-letters/waiting-keys.js',
    line: 'waited + untilNextCallEnds >= LONGEST_WAIT',
    becomes: 'false',
  },
  {
    name: 'a key with long calls and no delay stays in the log',
    file: 'delivery/dead-letters/isolation.js',
    line: 'this.#waitingKeys.isOverdue(strand)',
    becomes: 'false',
  },
  {
    name: 'a key whose events each wait a little stays in the log',
    file: 'delivery/dead-letters/waiting-keys.js',
    line: 'if (!wait.hasWaited)',
    becomes: 'if (true)',
  },
  {
    name: 'an outage of a few keys overflows',
    file: 'delivery/dead-letters/waiting-keys.js',
    line: 'this.#flowedAt - wait.since >= LEAST_WAIT &&',
    becomes: '',
  },
  {
    name: 'a key loses its due time in the table',
    file: 'delivery/dead-letters/saved-attempts.js',
    line: 'Number.isNaN(strand.dueAt) ? 0 : strand.dueAt',
    becomes: '0',
  },
  {
    name: 'the lag leaves out the table',
    file: 'delivery/status/lag.js',
    line: 'storedEvents += letters;',
    becomes: '',
  },
  {
    name: 'the lag counts a held key',
    file: 'delivery/status/lag.js',
    line: ' || executor.holds.has(key)',
    becomes: '',
  },
];

const overflow: readonly Mutation[] = [
  {
    name: 'the queued events of a slow key overflow in reverse order',
    file: 'core/parked-strands.js',
    line: 'strand.cut(Math.max(1, strand.inFlight))',
    becomes: '[...strand.cut(Math.max(1, strand.inFlight))].reverse()',
  },
  {
    name: 'a failed head is stored behind the events that have overflowed',
    file: 'delivery/dead-letters/head-writer.js',
    line: "end), 'front', retryAt",
    becomes: "end), 'behind', retryAt",
  },
];

const groups: readonly Mutation[] = [
  {
    name: 'a group at its limit keeps its turns',
    file: 'core/group-turns.js',
    line: 'group.waits ? 0 : queue.size',
    becomes: 'queue.size',
  },
  {
    name: 'a group keeps its place in the line after its turn',
    file: 'core/group-turns.js',
    line: 'const strand = queue.shift();',
    becomes: 'const strand = queue.shift(); this.update(queue.group); return strand;',
  },
  {
    name: 'hanging groups share all slots',
    file: 'core/groups.js',
    line: 'slots * TROUBLED_SHARE',
    becomes: 'slots',
  },
  {
    name: 'a waiting group stays in the log',
    file: 'delivery/dead-letters/waiting-keys.js',
    line: 'this.#isGroupPassed(strand, group, waited))',
    becomes: 'false)',
  },
  {
    name: "the discard of a group takes other groups' events",
    file: 'delivery/commands/group-letters.js',
    line: 'isSameKey(this.#nameOf(event), this.#group)',
    becomes: 'true',
  },
  {
    name: 'a slow group takes more than its share',
    file: 'core/group-turns.js',
    line: 'queue.group.running - queue.group.stuck <= share',
    becomes: 'true',
  },
  {
    name: 'a call that has timed out does not count for the cap',
    file: 'core/group.js',
    line: 'this.running >= this.concurrency',
    becomes: 'this.running - this.stuck >= this.concurrency',
  },
  {
    name: 'a batch holds several groups',
    file: 'core/groups.js',
    line: 'strand.inFlight = count;',
    becomes: ';',
  },
  {
    name: 'the dead letters of a group ignore its limits',
    file: 'core/groups.js',
    line: 'this.stored.update(group);',
    becomes: '',
  },
  {
    name: 'a group that has nothing to run shows that the others work',
    file: 'delivery/engine/group-gate.js',
    line: 'else if (!isDormant)',
    becomes: 'else',
  },
  {
    name: 'one group opens the breaker of the pipeline',
    file: 'delivery/engine/group-gate.js',
    line: 'return failing > 1 &&',
    becomes: 'return failing > 0 &&',
  },
  {
    name: 'a new owner does not wait for the rate limit',
    file: 'delivery/engine/group-gate.js',
    line: 'return this.#startTimer === undefined;',
    becomes: 'return true;',
  },
  {
    name: 'a 429 does not make its group wait',
    file: 'delivery/engine/group-gate.js',
    line: 'this.#restrain(group).destination.throttle(delay);',
    becomes: '',
  },
  {
    name: 'nothing starts when a group has waited long enough',
    file: 'delivery/engine/group-gate.js',
    line: 'this.#options.dispatch();',
    becomes: '',
  },
  {
    name: 'a key that was released keeps its share of the loaded keys',
    file: 'delivery/dead-letters/release-queue.js',
    line: '(this.#loaded.get(name) ?? 0) - 1',
    becomes: '(this.#loaded.get(name) ?? 0)',
  },
  {
    name: 'a probe that waits for its group keeps other groups from being tried',
    file: 'delivery/dead-letters/ahead-probes.js',
    line: 'group?.isLimited !== true',
    becomes: 'true',
  },
  {
    name: 'the keys of a group that waits do not overflow',
    file: 'delivery/dead-letters/isolation.js',
    line: '(waits || waitsForGroup(strand))',
    becomes: 'waits',
  },
  {
    name: 'a group overflows before another has succeeded',
    file: 'delivery/dead-letters/isolation.js',
    line: '(gate.isPaused || gate.outageFor > 0) &&',
    becomes: 'gate.isPaused &&',
  },
  {
    name: 'an event that overflowed in an outage is poison after a restart',
    file: 'delivery/dead-letters/loaded-pages.js',
    line: 'mayBeOutage ? undefined :',
    becomes: 'false ? undefined :',
  },
];

const recovery: readonly Mutation[] = [
  {
    name: 'a comparison leaves out the row with the oldest id or time',
    file: 'recovery/support/search-rows.js',
    line: 'await join.addRows(ids);',
    becomes: 'await join.addRows(ids.slice(Number(join.rows === 0)));',
  },
  {
    name: 'the log of a new server is read unchecked',
    file: 'recovery/runner-recovery.js',
    line: 'throw new UncheckedServer();',
    becomes: 'return;',
  },
  {
    name: "a replay trusts a new server's log where the history has expired",
    file: 'recovery/coverage/unchecked-log.js',
    line: 'if (stretch.step !== null ||',
    becomes: 'if (true ||',
  },
  {
    name: 'positions that have shifted pass the check',
    file: 'recovery/verify/change-of-server.js',
    line: 'if (shifted !== null)',
    becomes: 'if (false)',
  },
  {
    name: 'an offset that is ahead of the SQL store applies',
    file: 'delivery/checkpoint/progress.js',
    line: 'if (named === checkpoint?.id)',
    becomes: 'if (checkpoint !== null)',
  },
  {
    name: 'a lost offset is taken for a reset',
    file: 'delivery/checkpoint/progress.js',
    line: '(await config.offsets.replaced(name)) !== null;',
    becomes: 'true;',
  },
  {
    name: 'the settled ranges survive a restore of the SQL store',
    file: 'delivery/checkpoint/progress.js',
    line: 'identity: newest, watermark, completed }',
    becomes: 'identity: newest, watermark }',
  },
  {
    name: 'a resume at the checkpoint forgets which events were handled',
    file: 'delivery/checkpoint/progress.js',
    line: '...(isComparable && saved.identity)',
    becomes: '',
  },
  {
    name: 'events that have settled since the checkpoint count on another server',
    file: 'delivery/checkpoint/ahead.js',
    line: 'ahead?.server === server ?',
    becomes: 'ahead !== undefined ?',
  },
  {
    name: 'a fenced checkpoint is taken for a stored one',
    file: 'delivery/checkpoint/checkpointer.js',
    line: "identity, watermark })) === 'fenced')",
    becomes: "identity, watermark })) === 'never')",
  },
  {
    name: 'settled events need no checkpoint',
    file: 'delivery/checkpoint/checkpointer.js',
    line: 'if (version !== this.#stored.version || this.#isDue(watermark))',
    becomes: 'if (this.#isDue(watermark))',
  },
  {
    name: 'an idle offset never names its checkpoint',
    file: 'delivery/checkpoint/checkpointer.js',
    line: 'return this.#acknowledged === null || ',
    becomes: 'return ',
  },
  {
    name: 'the log is released beyond the checkpoint',
    file: 'delivery/session/session.js',
    line: 'this.#checkpointer?.watermark ?? saved;',
    becomes: 'saved;',
  },
  {
    name: 'dead letters keep the positions of another log',
    file: 'delivery/checkpoint/earlier-dead-letters.js',
    line: "if (relation.kind === 'same' || store.reposition === undefined)",
    becomes: 'if (true)',
  },
  {
    name: 'lost holds are not put back',
    file: 'delivery/checkpoint/control-memory.js',
    line: 'if (stored.revision >= revision)',
    becomes: 'if (true)',
  },
  {
    name: 'a new offset keeps the settled ranges of a lost timeline',
    file: 'pipeline/operations/offsets.js',
    line: 'return ranges.length > 0 && behind === null && isTraceable;',
    becomes: 'return true;',
  },
  {
    name: 'the history keeps the commits that a failover has lost',
    file: 'recovery/history/generations.js',
    line: 'isCut ? cutAt(span, at) : span',
    becomes: 'span',
  },
  {
    name: 'a span that was cut grows again',
    file: 'recovery/history/log-writer.js',
    line: 'span.id === this.#span && !isCut(span)',
    becomes: 'span.id === this.#span',
  },
  {
    name: 'the history of an earlier cluster is left out',
    file: 'recovery/history/sequence.js',
    line: '[...earlierGenerations(spans), spans',
    becomes: '[spans',
  },
  {
    name: 'every gap counts as repaired in a replay',
    file: 'recovery/coverage/divide.js',
    line: 'if (isBridged(timeline, step, steps))',
    becomes: 'if (true)',
  },
  {
    name: 'doubts do not change the verdict',
    file: 'recovery/coverage/coverage.js',
    line: "doubts.length > 0 ? 'unknown' : 'complete'",
    becomes: "'complete'",
  },
  {
    name: 'deleted rows raise no doubt',
    file: 'recovery/verify/findings.js',
    line: '(deletes || keepsNone)',
    becomes: '(check?.kept === 0 && looksEmptied)',
  },
  {
    name: 'a repair forgets its doubts',
    file: 'recovery/verify/plan-repair.js',
    line: 'doubts: followsGap ? doubts : []',
    becomes: 'doubts: []',
  },
  {
    name: 'an automatic repair ignores deleted rows',
    file: 'recovery/verify/safety.js',
    line: 'if (gapDoubts.length > 0)',
    becomes: 'if (false)',
  },
  {
    name: 'an interrupted repair keeps the next one from running by itself',
    file: 'recovery/coverage/gaps.js',
    line: "note?.state === 'compared' && (repair !== null || isAhead)",
    becomes: 'false',
  },
  {
    name: 'a reused id counts as delivered',
    file: 'recovery/verify/row-check.js',
    line: 'const isSame = matches(row);',
    becomes: 'const isSame = true;',
  },
  {
    name: 'a start in the expired part of the history takes all rows for older than it',
    file: 'recovery/history/open-history.js',
    line: ' || wasRecorded',
    becomes: '',
  },
  {
    name: 'an expired id matches a row of any key',
    file: 'delivery/support/identity.js',
    line: 'recorded === keyChecksumOf(key)',
    becomes: 'true',
  },
  {
    name: 'an expired id without a key leaves no doubt',
    file: 'recovery/verify/findings.js',
    line: 'check.unsure !== null',
    becomes: 'false',
  },
  {
    name: 'a dead letter that the history lacks accounts for its row',
    file: 'recovery/verify/row-check.js',
    line: "if (config.onUndeliverable !== 'stop')",
    becomes: 'if (letters.length > 0) return letters.map(({ event }) => event.id); else',
  },
  {
    name: 'a retry gives a handler the part of a row that could be read',
    file: 'delivery/dead-letters/undeliverable-letters.js',
    line: "return reason === 'undeliverable';",
    becomes: 'return false;',
  },
  {
    name: 'the history leaves out an undeliverable event',
    file: 'recovery/history/recorder.js',
    line: 'add(event, filtered) {',
    becomes: 'add(event, filtered) { if (event.undeliverable) return;',
  },
  {
    name: 'a repair delivers old rows without asking',
    file: 'recovery/verify/late-rows.js',
    line: 'this.example = id;',
    becomes: ';',
  },
  {
    name: 'rows that wait in the log are older than the history',
    file: 'recovery/repair/baseline.js',
    line: "join.addKnown('pending', ids)",
    becomes: 'Promise.resolve()',
  },
  {
    name: 'a replay leaves out events that have not expired yet',
    file: 'recovery/replay/replay-start.js',
    line: 'Date.now() - request.history.retention',
    becomes: 'Date.now() - request.history.retention / 10',
  },
  {
    name: 'a replay may begin after the end of the log',
    file: 'recovery/replay/open-replay.js',
    line: "asked.to === 'now' && isLogPosition(reader.start)",
    becomes: 'false',
  },
  {
    name: 'a log that was whole before its reader was opened counts as whole',
    file: 'recovery/replay/open-replay.js',
    line: "if (from === 'earliest' && state?.isWhole === true)",
    becomes: 'if (false)',
  },
  {
    name: 'positions are not checked if a purge has left no event',
    file: 'recovery/verify/change-of-server.js',
    line: 'if (shifted !== null)',
    becomes: 'if (shifted !== null && !(first.followsGap && first.events.size === 0))',
  },
  {
    name: 'a replay from the oldest entry is always complete',
    file: 'recovery/coverage/older-events.js',
    line: 'const expired = isOrigin ?',
    becomes: 'const expired = true ?',
  },
  {
    name: 'a replay leaves out a deleted row silently',
    file: 'recovery/replay/route.js',
    line: 'omissions.add(unrestorableError(first, count - 1, omissions));',
    becomes: ';',
  },
  {
    name: 'a settled range of the log encloses the rows of a repair',
    file: 'recovery/repair/repair-stream.js',
    line: 'this.#stream.compare(range.first, start) < 0',
    becomes: 'false',
  },
  {
    name: 'a repair keeps settled events that the history lacks',
    file: 'recovery/verify/plan-repair.js',
    line: 'rows === 0 && !isNewServer ? resume.completed',
    becomes: 'true ? resume.completed',
  },
  {
    name: 'a repair stores a dead letter again',
    file: 'recovery/verify/parked-keys.js',
    line: 'this.#stored.push(this.#rows);',
    becomes: ';',
  },
  {
    name: 'a repair stores the head of an overflowed key behind its dead letters',
    file: 'recovery/verify/plan-repair.js',
    line: 'await parked.place(at, () => this.comparison.scan());',
    becomes: '',
  },
  {
    name: 'a repair leaves out what a lost log was about to repeat',
    file: 'recovery/verify/row-check.js',
    line: 'isOfOffset && !isTable ?',
    becomes: 'false ?',
  },
  {
    name: 'a restored checkpoint takes the timeline after a fork',
    file: 'delivery/checkpoint/progress.js',
    line: 'isDiscarded(config.source, opening, checkpoint)',
    becomes: 'false',
  },
  {
    name: 'every promotion counts as a fork before the checkpoint',
    file: 'delivery/checkpoint/log-relation.js',
    line: 'state.compare(position, relation.at) > 0',
    becomes: 'true',
  },
  {
    name: 'a corrected row parks its new key from its old position',
    file: 'delivery/dead-letters/releaser.js',
    line: 'store(catchUp.position)',
    becomes: 'store(null)',
  },
  {
    name: 'a replay ignores the corrections of rows in the log',
    file: 'recovery/history/restore.js',
    line: 'if (!events.some(isUndeliverable))',
    becomes: 'if (true)',
  },
  {
    name: 'a move back takes a dead letter from in front of a repaired row',
    file: 'delivery/dead-letters/renumbered.js',
    line: 'place > unordered',
    becomes: 'true',
  },
  {
    name: 'a resumed repair leaves its dead letters in front of older rows',
    file: 'delivery/dead-letters/renumbered.js',
    line: '|| isOfPlan',
    becomes: '',
  },
  {
    name: 'the lost commits of repaired rows count as not delivered',
    file: 'recovery/verify/lost-events.js',
    line: '!span.obsolete && !isLogSpan(span)',
    becomes: 'false',
  },
  {
    name: 'a mark takes a span out of its generation',
    file: 'recovery/history/spans.js',
    line: 'generation !== undefined &&',
    becomes: 'false &&',
  },
  {
    name: 'a skipped event stops a replay',
    file: 'recovery/replay/skipped-live.js',
    line: 'return this.#found.has(event) ||',
    becomes: 'return false ||',
  },
  {
    name: 'pruning ignores the pipelines of other offset stores',
    file: 'recovery/prune/pruning.js',
    line: 'checkpoints: deadLetters?.checkpoints,',
    becomes: '',
  },
  {
    name: 'pruning deletes rows that the history lacks',
    file: 'recovery/prune/history-guard.js',
    line: 'if (isMissed || records.every((record) => record === undefined))',
    becomes: 'if (false)',
  },
];

/** The faults that each simulation has to find. */
const projections: readonly Mutation[] = [
  {
    name: 'a rebuild leaves a skipped event to the live pipeline',
    file: 'recovery/replay/handler-work.js',
    line: 'handover?.passOver(event);',
    becomes: ';',
  },
  {
    name: 'the process of a repair does not report itself',
    file: 'pipeline/operations/deliver-repair.js',
    line: 'reporter.start();',
    becomes: '',
  },
  {
    name: 'waitFor takes a pending event for delivered',
    file: 'pipeline/operations/wait/event-states.js',
    line: 'if (recorded === undefined || recorded.pending)',
    becomes: 'if (recorded === undefined)',
  },
  {
    name: 'a key with expired events is rebuilt from the rest',
    file: 'recovery/coverage/older-events.js',
    line: "isLeftOut && cause !== 'rows deleted'",
    becomes: 'false',
  },
  {
    name: 'a second pipeline is caught up in spite of a parked key',
    file: 'recovery/start-from/start-progress.js',
    line: 'const { committer, executor, stream } = session;',
    becomes: 'const { committer, stream } = session, executor = { ...session.executor, parked: new Set() };',
  },
  {
    name: 'the owner delivers again what a rebuild has delivered',
    file: 'recovery/history/rebuilt-events.js',
    line: 'return !isRebuilt;',
    becomes: 'return true;',
  },
  {
    name: 'a rebuild does not make an overtaken one start over',
    file: 'recovery/replay/hold-queue.js',
    line: 'return hold !== null && overlaps(hold, holder) ?',
    becomes: 'return false ?',
  },
  {
    name: "a group of keys takes the previous group's receipt for its own",
    file: 'recovery/replay/hold-receipts.js',
    line: 'return GROUP + attempt;',
    becomes: 'return GROUP;',
  },
  {
    name: 'a rebuild applies discarded events',
    file: 'recovery/replay/discarded-events.js',
    line: '!discarded.has(event)',
    becomes: 'true',
  },
  {
    name: 'a rebuild delivers a parked event as a replay',
    file: 'recovery/replay/handover.js',
    line: 'ctx.setReplay(!isOwed);',
    becomes: 'ctx.setReplay(true);',
  },
  {
    name: 'a rebuild waits for the repair that waits for its hold',
    file: 'recovery/replays.js',
    line: 'return isLive ? withPlannedRows(',
    becomes: 'return false ? withPlannedRows(',
  },
  {
    name: 'the rows of an unfinished repair do not count as pending',
    file: 'recovery/replay/live-backlog.js',
    line: 'this.#planned.has(event.id) ||',
    becomes: '',
  },
  {
    name: 'an offset beyond a fork covers the events of the new timeline',
    file: 'recovery/replay/live-backlog.js',
    line: 'fork !== null && compare(position, fork) > 0',
    becomes: 'false',
  },
  {
    name: 'a repair repeats a rebuilt event that was settled after the checkpoint',
    file: 'recovery/replay/handover.js',
    line: "if (isOwed || this.#standingOf(event) !== 'done')",
    becomes: 'if (isOwed)',
  },
  {
    name: 'a rebuild waits for an end that a failover has lost',
    file: 'recovery/history/open-log.js',
    line: 'if (!isLost)',
    becomes: 'if (true)',
  },
  {
    name: 'a restarted rebuild leaves out the entries that its pin has kept',
    file: 'recovery/replay/recorded-log.js',
    line: 'timeline.oldest(0)',
    becomes: 'timeline.oldest(Date.now() - timeline.request.history.retention)',
  },
  {
    name: 'the owner gives up a killed rebuild whose end was lost with the log',
    file: 'recovery/replay/open-replay.js',
    line: "if (isIncomplete && request.mode === 'strict rebuild')",
    becomes: 'if (false)',
  },
  {
    name: 'a repair repeats a discarded event behind the rebuilt ones',
    file: 'recovery/replay/handover.js',
    line: '!kept.has(event) &&',
    becomes: 'false &&',
  },
  {
    name: 'a resumed rebuild of keys keeps a start that has expired',
    file: 'recovery/key-replay/open-key-units.js',
    line: '{ ...plan.settings, ...start }',
    becomes: 'plan.settings',
  },
  {
    name: 'pruning ignores pins',
    file: 'recovery/prune/history-guard.js',
    line: 'pinned.push({ pipeline, replays: await pinningReplays(store, pipeline, holds) });',
    becomes: ';',
  },
  {
    name: 'a deletion does not look for a new pin',
    file: 'recovery/prune/history-guard.js',
    line: "this.#keepsAll() ? 'pinned' : remove()",
    becomes: 'remove()',
  },
  {
    name: 'a rebuild does not wait for a deletion that is on its way',
    file: 'recovery/history/pin.js',
    line: 'await this.#isDeleting();',
    becomes: 'false;',
  },
  {
    name: 'held keys pin nothing',
    file: 'recovery/history/pin.js',
    line: 'replayHolds(await controls.load(name)).length > 0',
    becomes: 'false',
  },
  {
    name: 'a finished rebuild keeps its pins',
    file: 'recovery/history/pin.js',
    line: 'holder.startsWith(prefixOf(replay))',
    becomes: 'false',
  },
  {
    name: 'a parked event refuses a rebuild',
    file: 'recovery/replay/handover.js',
    line: '!isStrict(request.mode) ||',
    becomes: 'true ||',
  },
  {
    name: 'a shared transaction is followed by another in the same call',
    file: 'delivery/engine/call-in-parts.js',
    line: 'parts.splice(1)',
    becomes: '[]',
  },
];

const environments: readonly Mutation[] = [
  {
    name: 'databases of one name share an offset',
    file: 'delivery/environment/scope.js',
    line: 'hash.slice(0, 8)',
    becomes: "''",
  },
  {
    name: 'any database adopts an offset from before defaults',
    file: 'delivery/environment/offset-names.js',
    line: "(await (await witness.identify()).relate(plain)) === 'same'",
    becomes: 'true',
  },
  {
    name: 'no database adopts an offset from before defaults',
    file: 'delivery/environment/offset-names.js',
    line: 'identity[SCOPE_FIELD] ?? PLAIN',
    becomes: "identity[SCOPE_FIELD] ?? 'new'",
  },
  {
    name: 'a first start skips the rows since the set-up',
    file: 'recovery/first-start/rows-since-setup.js',
    line: 'join.rows - counts.pending - counts.preexisting',
    becomes: '0',
  },
];

const setups: readonly Mutation[] = [
  {
    name: 'a first start delivers the rows before the line',
    file: 'recovery/first-start/rows-since-setup.js',
    line: "join.addKnown('preexisting', ids)",
    becomes: 'undefined',
  },
  {
    name: 'a repeated set-up moves the line',
    file: 'recovery/ledger/starting-line.js',
    line: 'note?.wasEmpty === true ? note : ledger.get(LINE)',
    becomes: 'ledger.get(LINE)',
  },
  {
    name: 'a first start does not notice reused ids',
    file: 'recovery/first-start/table-changes.js',
    line: 'reused[0] !== undefined',
    becomes: 'false',
  },
  {
    name: 'a first start does not notice copied rows',
    file: 'recovery/first-start/table-changes.js',
    line: 'date < at',
    becomes: 'false',
  },
];

const moves: readonly Mutation[] = [
  {
    name: 'a move loses the settled ranges',
    file: 'delivery/checkpoint/moved-progress.js',
    line: 'return named === id || named === follows;',
    becomes: 'return false;',
  },
  {
    name: 'a move keeps ranges whose checkpoint the SQL store lacks',
    file: 'delivery/checkpoint/moved-progress.js',
    line: 'return named === id || named === follows;',
    becomes: 'return true;',
  },
  {
    name: 'the ranges of a former log are matched against the new one',
    file: 'recovery/verify/change-log.js',
    line: 'completed: []',
    becomes: 'completed: offset.completed',
  },
  {
    name: 'a claim does not copy the former offset',
    file: 'delivery/checkpoint/moved-progress.js',
    line: 'if (carried !== null)',
    becomes: 'if (false)',
  },
];

const copies: readonly Mutation[] = [
  {
    name: 'a copy takes an offset that is being saved',
    file: 'delivery/identity/rules/physical-copy.js',
    line: 'next === null',
    becomes: 'true',
  },
  {
    name: 'a refused copy takes the offset while production is deployed',
    file: 'delivery/identity/rules/physical-copy.js',
    line: 'config.isGuarded && facts.wasRefused',
    becomes: 'false',
  },
  {
    name: 'a refusal outlasts the offset store that it was for',
    file: 'delivery/identity/read-owners.js',
    line: 'lift().then(() => null)',
    becomes: 'null',
  },
  {
    name: 'the former owner takes the offset back after a declared failover',
    file: 'delivery/identity/rules/physical-copy.js',
    line: 'owner.fencedAddress === address || owner.fencedServer === server',
    becomes: 'false',
  },
  {
    name: 'a failover behind one address waits for the former owner',
    file: 'delivery/checkpoint/offset-claim.js',
    line: 'databaseOf(this.#config.source)?.address',
    becomes: 'undefined',
  },
];

const images: readonly Mutation[] = [
  {
    name: 'a new name has no random part',
    file: 'delivery/environment/scope.js',
    line: "randomBytes(4).toString('hex')",
    becomes: "'0'",
  },
  {
    name: 'a process keeps its own name when another has stored one first',
    file: 'delivery/environment/scope-record.js',
    line: '(await this.#note(pipeline, derived)) ?? this.add(pipeline, derived, scope)',
    becomes: 'scope',
  },
  {
    name: 'a provisional name is kept',
    file: 'delivery/environment/offset-names.js',
    line: '(await this.#askStore(name)) ?? found',
    becomes: 'found',
  },
  {
    name: 'the identity alone makes an offset our own',
    file: 'delivery/environment/offset-names.js',
    line: 'recognized(found)?.scope',
    becomes: 'found[0]?.scope',
  },
  {
    name: 'an offset is not found without the SQL store',
    file: 'delivery/environment/offset-names.js',
    line: 'recognized(found)?.scope',
    becomes: 'null',
  },
];

export const mutations: Readonly<Record<SimulationName, readonly Mutation[]>> = {
  delivery,
  bursts,
  overflow,
  groups,
  waits,
  setups,
  recovery,
  projections,
  environments,
  moves,
  copies,
  images,
};
