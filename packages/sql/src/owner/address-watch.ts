import { fail, pass, type Check, type Hazard } from '@strandline/core';

/** Milliseconds between checks of an address. Each check costs one login. */
export const ADDRESS_CHECK_INTERVAL = 5_000;

/**
 * Consecutive new connections that must reach the same other server. An address that is balanced randomly over two
 * servers is then mistaken for a moved one about once in four days.
 */
const CONFIRMATIONS = 16;

/** The latest connections that show whether an address is balanced. A switchover and the way back are two changes among them. */
const SAMPLE = 8;
const BALANCED_CHANGES = 3;
/** Milliseconds after which `isBalanced` makes do with the few connections that reveal servers taken in turn. */
const SAMPLING_TIME = 1_000;

export interface ReachedServer {
  /** Differs between the servers of a replication set. */
  readonly server: string;
  /** Whether connections to other servers should be given up for this one. */
  readonly isPrimary: boolean;
}

/** Opens a new connection, asks which server it has reached, and closes it. */
type AddressProbe = () => Promise<ReachedServer>;

/**
 * When a DNS name or a proxy moves, open connections stay with the former server. Returns the primary that new connections
 * reach instead. Null if there is none, or if a probe fails: the open connections then stay in use.
 *
 * @param isInUse whether all open connections lead to this server
 */
export async function findNewPrimary(
  probe: AddressProbe,
  isInUse: (server: string) => boolean,
): Promise<string | null> {
  let found: string | null = null;
  for (let count = 0; count < CONFIRMATIONS; count += 1) {
    const reached = await probe().catch(() => null);
    if (reached === null || !reached.isPrimary || isInUse(reached.server)) return null;
    found ??= reached.server;
    if (reached.server !== found) return null;
  }
  return found;
}

/** Remembers where the latest probes of an address have led. */
export class ReachedServers {
  readonly probe: AddressProbe;
  #latest: readonly string[] = [];

  constructor(probe: AddressProbe) {
    const noting: AddressProbe = async () => {
      const reached = await probe();
      this.#latest = [...this.#latest, reached.server].slice(-SAMPLE);
      return reached;
    };
    this.probe = async () => {
      const before = this.latest;
      const reached = await noting();
      // One probe for each check would take half a minute to tell a change from balancing.
      const hasChanged = before !== undefined && before !== reached.server;
      for (let more = hasChanged ? BALANCED_CHANGES : 0; more > 0 && !this.isBalanced; more -= 1)
        await noting();
      return reached;
    };
  }

  get latest(): string | undefined {
    return this.#latest.at(-1);
  }

  get isBalanced(): boolean {
    return alternates(this.#latest);
  }
}

/** Whether new connections keep reaching different servers. It gives up at the first that fails. */
export async function isBalanced(probe: () => Promise<Pick<ReachedServer, 'server'>>): Promise<boolean> {
  const servers: string[] = [];
  const endsAt = performance.now() + SAMPLING_TIME;
  // A random choice between two servers passes for one server with a probability of 0.4%.
  for (let count = 0; count < 2 * SAMPLE && !alternates(servers); count += 1) {
    const reached = await probe().catch(() => null);
    if (reached === null) break;
    servers.push(reached.server);
    if (servers.length > BALANCED_CHANGES && performance.now() > endsAt) break;
  }
  return alternates(servers);
}

function alternates(servers: readonly string[]): boolean {
  return (
    servers.filter((server, index) => server !== (servers[index - 1] ?? server)).length >= BALANCED_CHANGES
  );
}

export function balancedAddress(address: string): Hazard {
  return {
    problem: `the address ${address} is balanced over several servers`,
    remedy:
      'Use an address that leads to one server at a time, such as the writer endpoint. In HAProxy, mark all servers but one as backup.',
  };
}

/** The doctor check of the result of `isBalanced`. */
export function balanceCheck<Facts extends { readonly address: string; readonly isBalanced: boolean }>(
  check: string,
): Check<Facts> {
  return {
    check,
    why: 'Locks, log positions and checkpoints belong to one server. When a connection reaches another, the pipeline starts over.',
    judge: (facts) => {
      const { problem, remedy } = balancedAddress(facts.address);
      return facts.isBalanced ? fail(problem, remedy) : pass('new connections reach the same server');
    },
  };
}
