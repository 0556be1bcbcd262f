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
    line: 'joined = joinedRun(mark, after);',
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
    line: 'if (streak.keys.size < this.#threshold)',
    becomes: 'if (true)',
  },
  {
    name: 'an outage spends attempts',
    file: 'pipeline/delivery/engine/call-gate.js',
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
    file: 'pipeline/delivery/engine/destination.js',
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
    name: 'a parked key waits for an operator after a retryable error',
    file: 'pipeline/delivery/dead-letters/failure.js',
    line: '!(isRecoverable || slowRetry.permanent)',
    becomes: '!slowRetry.permanent',
  },
  {
    name: 'a deferred key is never woken',
    file: 'pipeline/delivery/engine/outcomes.js',
    line: 'this.#wakeNoLaterThan(dueAt);',
    becomes: '',
  },
  {
    name: 'a slow commit takes back the progress saved meanwhile',
    file: 'pipeline/delivery/engine/committer.js',
    line: '{ ...records, ...ahead });',
    becomes: 'records);',
  },
  {
    name: 'the completed set is dropped',
    file: 'pipeline/delivery/engine/committer.js',
    line: 'completed: checkpoint.completed };',
    becomes: 'completed: [] };',
  },
  {
    name: 'the completed set of an earlier owner is dropped',
    file: 'pipeline/delivery/session/already-settled.js',
    line: 'const rest = this.remaining;',
    becomes: 'const rest = [];',
  },
  {
    name: 'the event at the watermark is delivered again',
    file: 'pipeline/delivery/session/already-settled.js',
    line: 'if (this.#compare(position, this.#watermark) <= 0)',
    becomes: 'if (this.#compare(position, this.#watermark) < 0)',
  },
  {
    name: 'positions are compared as text',
    file: 'pipeline/delivery/session/already-settled.js',
    line: 'this.#compare = compare;',
    becomes: 'this.#compare = (a, b) => (a < b ? -1 : a > b ? 1 : 0);',
  },
  {
    name: 'the log is released before the offset is saved',
    file: 'pipeline/delivery/session/session.js',
    line: 'this.committer.hurry();',
    becomes: 'this.committer.hurry(); this.stream.confirm(this.executor.progress.watermark);',
  },
  {
    name: 'the window has no limit',
    file: 'pipeline/delivery/session/backpressure.js',
    line: 'if (isFull && progress.unsettled > 0 && catchUp?.waitsForLog !== true)',
    becomes: 'if (false)',
  },
  {
    name: 'a former owner goes on',
    file: 'pipeline/delivery/session/shutdown.js',
    line: 'this.#begun.resolve();',
    becomes: 'if (error instanceof OwnershipLostError) return; this.#begun.resolve();',
  },
  {
    name: 'an owner in doubt goes on',
    file: 'pipeline/delivery/engine/dispatcher.js',
    line: 'if (guard.unconfirmedAt(wall))',
    becomes: 'if (guard.unconfirmedAt(wall) && false)',
  },
  {
    name: 'a suspect is called though doubt has come up while it was noted',
    file: 'pipeline/delivery/dead-letters/crash-detector.js',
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
    file: 'pipeline/delivery/dead-letters/crash-detector.js',
    line: 'const CONCLUSIVE = 2;',
    becomes: 'const CONCLUSIVE = 1;',
  },
  {
    name: 'a process that stood still trusts its memory',
    file: 'pipeline/delivery/engine/ownership-guard.js',
    line: 'const STALL = 1_000;',
    becomes: 'const STALL = Infinity;',
  },
  {
    name: 'only the wall clock shows a stall',
    file: 'pipeline/delivery/engine/ownership-guard.js',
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
    file: 'pipeline/operations/controls.js',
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
    file: 'pipeline/delivery/dead-letters/head-writer.js',
    line: 'parked.divertFollowers(strand);',
    becomes: 'failures.skip(strand); return "stored";',
  },
  {
    name: 'letters of an earlier run park their key before the log has come to them',
    file: 'pipeline/delivery/dead-letters/catch-up.js',
    line: 'if (precedesLog(position))',
    becomes: 'if (true)',
  },
  {
    name: 'letters are handled beside live events of their key',
    file: 'pipeline/delivery/dead-letters/released-keys.js',
    line: 'if (live !== undefined || !holds.mayRun(key) ||',
    becomes: 'if (!holds.mayRun(key) ||',
  },
  {
    name: 'events that have settled since the checkpoint are forgotten',
    file: 'pipeline/delivery/checkpoint/ahead.js',
    line: 'ahead?.server === server ?',
    becomes: 'false ?',
  },
  {
    name: 'letters are handled while what was live before them is not saved',
    file: 'pipeline/delivery/dead-letters/releaser.js',
    line: 'committer.savedSettled >= settled',
    becomes: 'true',
  },
  {
    name: 'a key is live again before the log has brought its letters',
    file: 'pipeline/delivery/dead-letters/releaser.js',
    line: 'return furthest !== null &&',
    becomes: 'return false &&',
  },
  {
    name: 'what the log has passed before the start is waited for',
    file: 'pipeline/delivery/dead-letters/catch-up.js',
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
    file: 'pipeline/runners/ownership.js',
    line: 'const controls = await request.controls.load(progress.offset ?? stream.offset);',
    becomes: 'const controls = { revision: 0, paused: null, held: [] };',
  },
  {
    name: 'what is ordered elsewhere is not looked at',
    file: 'pipeline/delivery/session/control-sync.js',
    line: 'if (found === null)',
    becomes: 'if (true)',
  },
  {
    name: 'an order is obeyed before it is stored, and not after',
    file: 'pipeline/delivery/session/control-sync.js',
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
    file: 'pipeline/delivery/dead-letters/loaded-pages.js',
    line: 'const retryAt = skips ||',
    becomes: 'this.#handled.add(letter); const retryAt = skips ||',
  },
  {
    name: 'a whole page is marked as handled after its first dead letter',
    file: 'pipeline/delivery/dead-letters/loaded-pages.js',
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
    file: 'pipeline/delivery/dead-letters/loaded-pages.js',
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
    file: 'pipeline/delivery/engine/batch-outcomes.js',
    line: 'if (failure === undefined) {',
    becomes: 'if (true) {',
  },
  {
    name: 'a batch that reports and throws settles its other events',
    file: 'pipeline/delivery/engine/batch-outcomes.js',
    line: 'this.#afterThrow(result, ctx, unblamed !== undefined);',
    becomes: 'this.#afterReturn(result, ctx);',
  },
  {
    name: 'a key with dead letters is probed from beyond the window',
    file: 'pipeline/delivery/dead-letters/look-ahead.js',
    line: ' && this.#parts.keys.get(key) === undefined',
    becomes: '',
  },
];

const bursts: readonly Mutation[] = [
  {
    name: 'nothing is probed beyond the window',
    file: 'pipeline/delivery/dead-letters/ahead-probes.js',
    line: 'const isNeeded = gate.openFor > WINDOW_FIRST',
    becomes: 'const isNeeded = false',
  },
  {
    name: 'a successful probe from beyond the window is delivered again',
    file: 'pipeline/delivery/dead-letters/ahead-probes.js',
    line: 'this.#settledAhead.add(event.position);',
    becomes: ';',
  },
  {
    name: 'a probe from beyond the window passes an earlier event of its key',
    file: 'pipeline/delivery/dead-letters/look-ahead.js',
    line: 'const isNew = !sample.hasSeen(key);',
    becomes: 'const isNew = true;',
  },
  {
    name: 'later events do not make a key a probe',
    file: 'pipeline/delivery/dead-letters/look-ahead.js',
    line: 'sample.repeat(key);',
    becomes: ';',
  },
  {
    name: 'the attempts of a probe start again in the window',
    file: 'pipeline/delivery/dead-letters/ahead-probes.js',
    line: 'if (strand?.head.event === event)',
    becomes: 'if (false)',
  },
  {
    name: 'the attempts of an unloaded page start again',
    file: 'pipeline/delivery/dead-letters/loaded-pages.js',
    line: 'stored.attempts = attempts;',
    becomes: '',
  },
  {
    name: 'saved attempts are not resumed',
    file: 'pipeline/delivery/dead-letters/saved-attempts.js',
    line: 'executor.strands.resume(strand, saved.calls);',
    becomes: '',
  },
  {
    name: 'failing heads never overflow',
    file: 'pipeline/delivery/dead-letters/isolation.js',
    line: 'if (queued.length > 0 || performance.now() < this.#headsAt)',
    becomes: 'if (true)',
  },
  {
    name: 'an outage overflows to the table',
    file: 'pipeline/delivery/dead-letters/isolation.js',
    line: 'return gate.isPaused && !isBlind;',
    becomes: 'return false;',
  },
  {
    name: 'no bad event is skipped behind an open breaker',
    file: 'pipeline/delivery/engine/call-gate.js',
    line: ' && !isOnTrial',
    becomes: '',
  },
  {
    name: 'the successor of a skipped event is not probed',
    file: 'pipeline/delivery/dead-letters/look-ahead.js',
    line: 'sample.remember(event);',
    becomes: ';',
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
    file: 'pipeline/delivery/dead-letters/head-writer.js',
    line: "chunk, 'front', retryAt",
    becomes: "chunk, 'behind', retryAt",
  },
];

const recovery: readonly Mutation[] = [
  {
    name: 'a comparison leaves out the row with the oldest id or time',
    file: 'pipeline/recovery/verify/comparison.js',
    line: 'await join.addRows(ids);',
    becomes: 'await join.addRows(ids.slice(Number(join.rows === 0)));',
  },
  {
    name: 'the log of a new server is read unchecked',
    file: 'pipeline/runners/gap-handling.js',
    line: 'throw new UncheckedServer();',
    becomes: 'return;',
  },
  {
    name: 'positions that have shifted pass the check',
    file: 'pipeline/recovery/verify/change-of-server.js',
    line: 'if (shifted !== null)',
    becomes: 'if (false)',
  },
  {
    name: 'an offset that is ahead of the SQL store applies',
    file: 'pipeline/delivery/checkpoint/progress.js',
    line: 'if (named === checkpoint?.id)',
    becomes: 'if (checkpoint !== null)',
  },
  {
    name: 'a lost offset is taken for a reset',
    file: 'pipeline/delivery/checkpoint/progress.js',
    line: '(await config.offsets.replaced(name)) !== null;',
    becomes: 'true;',
  },
  {
    name: 'the settled ranges survive a restore of the SQL store',
    file: 'pipeline/delivery/checkpoint/progress.js',
    line: 'identity: newest, watermark, completed }',
    becomes: 'identity: newest, watermark }',
  },
  {
    name: 'a resume at the checkpoint forgets which events were handled',
    file: 'pipeline/delivery/checkpoint/progress.js',
    line: '...(isComparable && saved.identity)',
    becomes: '',
  },
  {
    name: 'events that have settled since the checkpoint count on another server',
    file: 'pipeline/delivery/checkpoint/ahead.js',
    line: 'ahead?.server === server ?',
    becomes: 'ahead !== undefined ?',
  },
  {
    name: 'a fenced checkpoint is taken for a stored one',
    file: 'pipeline/delivery/checkpoint/checkpointer.js',
    line: "identity, watermark })) === 'fenced')",
    becomes: "identity, watermark })) === 'never')",
  },
  {
    name: 'settled events need no checkpoint',
    file: 'pipeline/delivery/checkpoint/checkpointer.js',
    line: 'if (version !== this.#stored.version || this.#isDue(watermark))',
    becomes: 'if (this.#isDue(watermark))',
  },
  {
    name: 'an idle offset never names its checkpoint',
    file: 'pipeline/delivery/checkpoint/checkpointer.js',
    line: 'return this.#acknowledged === null || ',
    becomes: 'return ',
  },
  {
    name: 'the log is released beyond the checkpoint',
    file: 'pipeline/delivery/session/session.js',
    line: 'this.#checkpointer?.watermark ?? saved;',
    becomes: 'saved;',
  },
  {
    name: 'dead letters keep the positions of another log',
    file: 'pipeline/delivery/checkpoint/earlier-dead-letters.js',
    line: "if (relation.kind === 'same' || store.reposition === undefined)",
    becomes: 'if (true)',
  },
  {
    name: 'lost holds are not put back',
    file: 'pipeline/delivery/checkpoint/control-memory.js',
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
    file: 'pipeline/delivery/history/generations.js',
    line: 'isCut ? cutAt(span, at) : span',
    becomes: 'span',
  },
  {
    name: 'a span that was cut grows again',
    file: 'pipeline/delivery/history/log-writer.js',
    line: 'span.id === this.#span && !isCut(span)',
    becomes: 'span.id === this.#span',
  },
  {
    name: 'the history of an earlier cluster is left out',
    file: 'pipeline/delivery/history/sequence.js',
    line: '[...earlierGenerations(spans), spans',
    becomes: '[spans',
  },
  {
    name: 'every gap counts as repaired in a replay',
    file: 'pipeline/recovery/coverage/divide.js',
    line: 'if (isBridged(timeline, step, steps))',
    becomes: 'if (true)',
  },
  {
    name: 'doubts do not change the verdict',
    file: 'pipeline/recovery/coverage/coverage.js',
    line: "doubts.length > 0 ? 'unknown' : 'complete'",
    becomes: "'complete'",
  },
  {
    name: 'deleted rows raise no doubt',
    file: 'pipeline/recovery/verify/findings.js',
    line: '(deletes || keepsNone)',
    becomes: '(check?.kept === 0 && looksEmptied)',
  },
  {
    name: 'a repair forgets its doubts',
    file: 'pipeline/recovery/verify/plan-repair.js',
    line: 'doubts: followsGap ? doubts : []',
    becomes: 'doubts: []',
  },
  {
    name: 'an automatic repair ignores deleted rows',
    file: 'pipeline/recovery/verify/safety.js',
    line: 'if (gapDoubts.length > 0)',
    becomes: 'if (false)',
  },
  {
    name: 'an interrupted repair keeps the next one from running by itself',
    file: 'pipeline/recovery/coverage/gaps.js',
    line: "note?.state === 'repaired' && (repair !== null || isAhead)",
    becomes: 'false',
  },
  {
    name: 'a reused id counts as delivered',
    file: 'pipeline/recovery/verify/row-check.js',
    line: 'const isSame = matches(row);',
    becomes: 'const isSame = true;',
  },
  {
    name: 'a dead letter that the history lacks accounts for its row',
    file: 'pipeline/recovery/verify/row-check.js',
    line: "if (config.onUndeliverable !== 'stop')",
    becomes: 'if (letters.length > 0) return letters.map(({ event }) => event.id); else',
  },
  {
    name: 'a retry gives a handler the part of a row that could be read',
    file: 'pipeline/delivery/dead-letters/undeliverable-letters.js',
    line: "return reason === 'undeliverable';",
    becomes: 'return false;',
  },
  {
    name: 'the history leaves out an undeliverable event',
    file: 'pipeline/delivery/history/recorder.js',
    line: 'add(event, filtered) {',
    becomes: 'add(event, filtered) { if (event.undeliverable) return;',
  },
  {
    name: 'a repair delivers old rows without asking',
    file: 'pipeline/recovery/verify/late-rows.js',
    line: 'this.example = id;',
    becomes: ';',
  },
  {
    name: 'rows that wait in the log are older than the history',
    file: 'pipeline/recovery/repair/baseline.js',
    line: "join.addKnown('pending', ids)",
    becomes: 'Promise.resolve()',
  },
  {
    name: 'a replay from the oldest entry is always complete',
    file: 'pipeline/recovery/coverage/older-events.js',
    line: 'const expired = isOrigin ?',
    becomes: 'const expired = true ?',
  },
  {
    name: 'a replay leaves out a deleted row silently',
    file: 'pipeline/recovery/replay/route.js',
    line: 'omissions.add(unrestorableError(first, count - 1, request.isStrict));',
    becomes: ';',
  },
  {
    name: 'a settled range of the log encloses the rows of a repair',
    file: 'pipeline/recovery/repair/repair-stream.js',
    line: 'this.#stream.compare(range.first, start) < 0',
    becomes: 'false',
  },
  {
    name: 'a repair keeps settled events that the history lacks',
    file: 'pipeline/recovery/verify/plan-repair.js',
    line: 'rows === 0 ? resume.completed',
    becomes: 'true ? resume.completed',
  },
  {
    name: 'a repair stores a dead letter again',
    file: 'pipeline/recovery/verify/parked-keys.js',
    line: 'this.#stored.push(this.#rows);',
    becomes: ';',
  },
  {
    name: 'a repair stores the head of an overflowed key behind its dead letters',
    file: 'pipeline/recovery/verify/plan-repair.js',
    line: 'await parked.place(at, () => comparison.scan());',
    becomes: '',
  },
  {
    name: 'a repair leaves out what a lost log was about to repeat',
    file: 'pipeline/recovery/verify/row-check.js',
    line: 'isOfOffset && !isTable ?',
    becomes: 'false ?',
  },
  {
    name: 'a restored checkpoint takes the timeline after a fork',
    file: 'pipeline/delivery/checkpoint/progress.js',
    line: 'isDiscarded(config.source, opening, checkpoint)',
    becomes: 'false',
  },
  {
    name: 'every promotion counts as a fork before the checkpoint',
    file: 'pipeline/delivery/history/generations.js',
    line: 'state.compare(position, relation.at) > 0',
    becomes: 'true',
  },
  {
    name: 'a corrected row parks its new key from its old position',
    file: 'pipeline/delivery/dead-letters/releaser.js',
    line: 'store(catchUp.position)',
    becomes: 'store(null)',
  },
  {
    name: 'a replay ignores the corrections of rows in the log',
    file: 'pipeline/delivery/history/restore.js',
    line: 'if (!events.some(isUndeliverable))',
    becomes: 'if (true)',
  },
  {
    name: 'a move back takes a dead letter from in front of a repaired row',
    file: 'pipeline/delivery/dead-letters/renumbered.js',
    line: 'place > unordered',
    becomes: 'true',
  },
  {
    name: 'a resumed repair leaves its dead letters in front of older rows',
    file: 'pipeline/delivery/dead-letters/renumbered.js',
    line: '|| isOfPlan',
    becomes: '',
  },
  {
    name: 'the lost commits of repaired rows count as not delivered',
    file: 'pipeline/recovery/verify/lost-events.js',
    line: '!span.obsolete && !isLogSpan(span)',
    becomes: 'false',
  },
  {
    name: 'a mark takes a span out of its generation',
    file: 'pipeline/delivery/history/spans.js',
    line: 'generation !== undefined &&',
    becomes: 'false &&',
  },
  {
    name: 'a skipped event stops a replay',
    file: 'pipeline/recovery/replay/skipped-live.js',
    line: 'return this.#found.has(event) ||',
    becomes: 'return false ||',
  },
  {
    name: 'pruning ignores the pipelines of other offset stores',
    file: 'pipeline/recovery/prune/pruning.js',
    line: 'checkpoints: deadLetters?.checkpoints,',
    becomes: '',
  },
  {
    name: 'pruning deletes rows that the history lacks',
    file: 'pipeline/recovery/prune/history-guard.js',
    line: 'if (isMissed || records.every((record) => record === undefined))',
    becomes: 'if (false)',
  },
];

/** The faults that each simulation has to find. */
const projections: readonly Mutation[] = [
  {
    name: 'waitFor takes a pending event for delivered',
    file: 'pipeline/operations/wait/event-states.js',
    line: 'if (recorded === undefined || recorded.pending)',
    becomes: 'if (recorded === undefined)',
  },
  {
    name: 'a key with expired events is rebuilt from the rest',
    file: 'pipeline/recovery/coverage/older-events.js',
    line: "isLeftOut && cause !== 'rows deleted'",
    becomes: 'false',
  },
  {
    name: 'a second pipeline is caught up in spite of a parked key',
    file: 'pipeline/recovery/start-from/start-progress.js',
    line: 'const { committer, executor, stream } = session;',
    becomes: 'const { committer, stream } = session, executor = { ...session.executor, parked: new Set() };',
  },
  {
    name: 'the owner delivers again what a rebuild has delivered',
    file: 'pipeline/delivery/history/rebuilt-events.js',
    line: 'return !isRebuilt;',
    becomes: 'return true;',
  },
  {
    name: 'a rebuild does not make an overtaken one start over',
    file: 'pipeline/recovery/replay/live-hold.js',
    line: 'return hold !== null && this.#overlaps(hold) ?',
    becomes: 'return false ?',
  },
  {
    name: 'a rebuild applies discarded events',
    file: 'pipeline/recovery/replay/live-backlog.js',
    line: '!marked.has(event) && !isAmong(this.#discarded, event)',
    becomes: 'true',
  },
  {
    name: 'a rebuild delivers a parked event as a replay',
    file: 'pipeline/recovery/replay/handover.js',
    line: 'ctx.setReplay(!isOwed);',
    becomes: 'ctx.setReplay(true);',
  },
];

export const mutations: Readonly<Record<SimulationName, readonly Mutation[]>> = {
  delivery,
  bursts,
  overflow,
  recovery,
  projections,
};
