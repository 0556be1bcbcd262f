import { Random, type HandlerBehaviour } from '@strandline/test-kit';
import { FIRST_ODD, keyName, KEYS } from '../load/keys.js';
import { DATABASES, type DatabaseName } from '../names.js';
import type { Strike } from '../plan.js';
import { drawStrikes } from './strikes.js';
import type { KafkaWorld } from './world.js';

/** A run from the outbox through Kafka to handlers: all of it that chance decides. */
export interface KafkaPlan {
  readonly seed: number;
  readonly minutes: number;
  readonly database: DatabaseName;
  readonly behaviour: HandlerBehaviour;
  readonly load: Random;
  readonly strikes: readonly Strike<KafkaWorld>[];
}

/** Processes that publish: one works, the other stands by. */
export const RELAYS = 2;
/** Processes that share the topic's partitions. */
export const CONSUMERS = 3;
export const PARTITIONS = 6;
/** One seed in this many has consumers with batches across keys. */
const ACROSS_KEYS_EVERY = 3;

export function drawKafkaPlan(seed: number, minutes: number, database: DatabaseName): KafkaPlan {
  const random = new Random(seed * DATABASES.length + DATABASES.indexOf(database));
  const behaviour = { ...drawBehaviour(random.branch()), acrossKeys: seed % ACROSS_KEYS_EVERY === 0 };
  return {
    ...{ seed, minutes, database, behaviour },
    load: random.branch(),
    strikes: drawStrikes(random.branch(), minutes * 60_000),
  };
}

function drawBehaviour(random: Random): HandlerBehaviour {
  const slow = random.between(FIRST_ODD, KEYS - 1);
  const failing = random.between(FIRST_ODD, KEYS - 2);
  return {
    delay: random.between(1, 8),
    jitter: true,
    delays: { [keyName(slow)]: random.between(50, 150) },
    failFirst: { [keyName(failing)]: 2, [keyName(failing + 1)]: 1 },
  };
}
