import {
  advise,
  COPY,
  joined,
  question,
  resettingDatabase,
  strandline,
  StrandlineError,
  type RemedyLike,
} from '@strandline/core';
import type { ConfigFacts, Facts, Intent, Objection, Owner } from '../facts.js';

/*
 * A physical copy of production has production's identity, checkpoint and status reports, and so has a promoted standby. Only the offset
 * store is not copied. Each owner therefore records its address and its running server in the offset, and a process compares its own:
 *
 * | Address | Server  | Example                              | The process                                 |
 * | ------- | ------- | ------------------------------------ | ------------------------------------------- |
 * | same    | any     | a failover behind a proxy, a restart | takes over at once                          |
 * | another | same    | a pooler, a tunnel, a DNS alias      | takes over at once                          |
 * | another | another | a copy, a failover to a new address  | is refused if the offset is still being saved |
 *
 * The refusal lasts, because a copy in a restart loop would otherwise take the offset in the seconds in which production is deployed.
 * It ends when the copy has an offset store of its own, or when an operator declares a failover (`failover.ts`).
 */

/** Keeps the processes and commands of a physical copy away from production's offset. */
export function physicalCopy(intent: Intent, facts: Facts): Objection | null {
  const { address, config } = facts;
  if (address === undefined || config.isVolatile) return null;
  if ((intent === 'stop' || intent === 'change') && 'cause' in facts.comparison) return null;
  const owner = facts.lastOwner;
  if (owner instanceof StrandlineError) return unknown(intent, owner);
  if (owner === null || owner.address === address) return null;
  const server = facts.runningServer;
  if (server instanceof StrandlineError) return unknown(intent, server);
  if (owner.server === server) return null;

  if (owner.fencedAddress === address || owner.fencedServer === server)
    return objection(facts, `was assigned to ${serverOf(owner)} when a failover was declared`, 'declared');
  if (facts.wasRefused)
    return objection(facts, `belongs to ${serverOf(owner)}: an earlier attempt found it being saved`);
  // The clock excuses only an offset of an older release, for which every upgrade would otherwise wait.
  if (!owner.isCommitted || (owner.address === undefined && !owner.isRecent)) return null;
  if (isHere(intent, facts, owner)) return null;
  // The source and the other rules refuse the offset of an unrelated log.
  if (intent !== 'claim' && facts.log.isUnrelated) return null;
  if (!facts.mayWatch) return objection(facts, `was saved in the last minutes from ${serverOf(owner)}`);
  const next = facts.nextOwner;
  // Another process at this address may have taken over meanwhile.
  if (next === null || next.address === address || isHere(intent, facts, next)) return null;
  return objection(facts, `is being saved from ${serverOf(next)}`);
}

/**
 * MariaDB derives its identity from the machine, so a snapshot of production's disk has another one, and an offset of its own. Its binlog
 * continues production's checkpoint, exactly as in a new container on the same volume. The copy cannot harm production's offset, but it
 * would deliver the events that were waiting there. The two differ only in whether the original still runs. This refusal lasts too.
 */
export function copiedVolume(_intent: Intent, facts: Facts): Objection | null {
  const { formerOwner: owner, address, config } = facts;
  const { pipeline } = config;
  if (owner?.address === undefined || owner.address === address) return null;
  const { wasRefused } = facts;
  if (!wasRefused && (!owner.isRecent || !facts.isFormerBeingSaved)) return null;
  return {
    refuses: true,
    isLasting: true,
    problem: `This database has the progress of the pipeline ${pipeline} on ${serverOf(owner)}, where ${wasRefused ? 'an earlier attempt found it running' : 'it still runs'}. Both would deliver the events that were waiting there.`,
    ...question(
      'Has this server replaced that one, or is it a copy?',
      [
        'this server has replaced that one, as in a failover',
        advise`stop the pipeline there, and run ${strandline('verify', '--repair', '--failover')}.`,
      ],
      [COPY, resettingDatabase(pipeline)],
    ),
  };
}

/** Whether an owner with another address, or none, has read the server behind this one. */
function isHere(intent: Intent, facts: Facts, { server }: Owner): boolean {
  // After a restart or a failover, an owner names the former server until it has reconnected.
  if (server !== undefined) return facts.seenHere.includes(server);
  // At a claim the lock is this process's own.
  return intent !== 'claim' && facts.log.isOwned;
}

/** A start asks again at its claim. Other commands work on the SQL store, and resetting is the remedy for an unreadable offset. */
function unknown(intent: Intent, error: StrandlineError): null {
  const mayGoOn = ['start', 'stop', 'change'].includes(intent) || error.code === 'OFFSETS_CORRUPT';
  if (!mayGoOn) throw error;
  return null;
}

function serverOf({ address }: Owner): string {
  return address === undefined ? 'another server' : `another server (${address})`;
}

/** The steps that give a physical copy progress of its own. They begin in lower case. */
export function separatingCopy({ pipeline, offsetsVariable, hasOwnStore }: ConfigFacts): RemedyLike {
  const store = hasOwnStore ? '' : ' It also needs its own SQL store, if deadLetters leads to the same one.';
  const where =
    offsetsVariable === null
      ? 'set another keyPrefix or directory for the offsets'
      : `set ${offsetsVariable} to another Redis server or an unused database number, or give the offsets another keyPrefix`;
  const separate = `${where}.${store}`;
  // The copy's progress would otherwise deliver the events that production had yet to deliver.
  // A supervisor must not start it between the two steps.
  return hasOwnStore
    ? joined(['stop all of its processes, and', separate, 'Then', resettingDatabase(pipeline)])
    : separate;
}

function objection({ config, address }: Facts, state: string, cause?: 'declared'): Objection {
  const { pipeline, offsetStore } = config;
  const replace = advise`run ${strandline('verify', '--repair', '--failover')}, which fences the pipeline there.`;
  return {
    refuses: true,
    isLasting: true,
    problem: `The offset of the pipeline ${pipeline} in ${offsetStore} ${state}. This config connects to ${String(address)}.`,
    ...question(
      'Has this server replaced that one, or is it a copy?',
      ...(cause === 'declared'
        ? [['this is the former primary', "give the process the new one's URL."] as const]
        : []),
      ['this server has replaced that one, as in a failover', replace],
      [COPY, separatingCopy(config)],
    ),
  };
}
