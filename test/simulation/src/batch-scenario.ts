import { Random } from '@strandline/test-kit/random';
import type { PlannedCommit, Scenario } from './scenario.js';

/** One seed in this many has the batch features. */
const BATCHING_EVERY = 5;
const BATCHING_AT = 3;

/** Gives some scenarios batches across keys, `ctx.fail`, and a burst of events to fill the batches. */
export function withBatching(base: Scenario): Scenario {
  if (base.seed % BATCHING_EVERY !== BATCHING_AT) return base;
  const random = new Random(base.seed ^ 0xba7c);
  const linger = random.chance(0.4) ? { linger: random.pick([0, 30]) } : {};
  // Each simulated event has one byte.
  const acrossKeys = random.chance(0.85) ? { maxBytes: random.pick([3, 1_000, 1_000]), ...linger } : null;
  const burst: PlannedCommit = {
    at: random.pick([0, 60]),
    keys: Array.from({ length: random.between(2, 10) }, () => random.pick(base.keys)),
  };
  // A search can leave only poison keys for the end. They look like an outage until a healthy event arrives.
  const healthy = base.unattended?.kind === 'poison' ? [{ at: 2_000, keys: base.keys.slice(-1) }] : [];
  return {
    ...base,
    commits: [...base.commits, burst, ...healthy].sort((a, b) => a.at - b.at),
    options: { ...base.options, batch: random.pick([2, 5, 16]) },
    batching: { acrossKeys, reports: random.pick([0, 0.5, 1]) },
  };
}
