import { setTimeout as delay } from 'node:timers/promises';
import { expect } from 'vitest';
import type { Database, Environment } from './environment.js';
import { statusOf } from './reports.js';

export interface Incident {
  /** As in the guide's table, which has the expected results. */
  readonly name: string;
  /** Default: Postgres. */
  readonly databases?: readonly Database[];
  /**
   * - `lasts`: the processes stay up, and nothing changes until `end`.
   * - `passes`: it is over within a minute.
   * - `restarts`: the processes keep failing, and their supervisor keeps starting them.
   * - `kills`: no process is left.
   */
  readonly course: 'lasts' | 'passes' | 'restarts' | 'kills';
  /** The standby must name the cause in its own health and log too. */
  readonly reachesStandby?: true;
  /** Only the standby has the problem, so only its console names the cause. */
  readonly sparesOwner?: true;
  /** How the log names the cause. */
  readonly logs?: RegExp;
  /** What the action says, where the code of the cause does not tell it. */
  readonly advises?: RegExp;
  cause(production: Environment): unknown;
  end(production: Environment): unknown;
}

const KEY = 'order-1';
const BOTH = ['postgres', 'mysql'] as const;

const database = {
  databases: BOTH,
  reachesStandby: true,
  logs: /"code":"(PG|MYSQL)_UNREACHABLE"/,
  cause: ({ server }: Environment) => server.kill(),
  end: ({ server }: Environment) => server.start(),
} as const;

const redis = {
  reachesStandby: true,
  logs: /"code":"OFFSETS_UNAVAILABLE"/,
  cause: ({ shop }: Environment) => shop.redis.kill(),
  end: ({ shop }: Environment) => shop.redis.start(),
} as const;

function setPassword(production: Environment, password: string): Promise<unknown> {
  const { role, server } = production;
  return production.sql(
    server.url.startsWith('postgres')
      ? `alter role ${role} password '${password}'`
      : `alter user ${role} identified by '${password}'`,
  );
}

const changePassword = (production: Environment): Promise<unknown> => setPassword(production, 'a-newer-one');
const restorePassword = (production: Environment): Promise<unknown> =>
  setPassword(production, decodeURIComponent(new URL(production.shop.project.roleUrl).password));
const limitConnections = (production: Environment, limit: number): Promise<unknown> =>
  production.sql(`alter role ${production.role} connection limit ${String(limit)}`);

function breakConnections({ shop }: Environment): void {
  shop.address.cut();
  shop.address.mend();
}

/** Only the first pipeline loses its slot, and the application writes meanwhile. */
async function loseSlot(production: Environment, ...meanwhile: string[]): Promise<void> {
  const slot = "from pg_replication_slots where slot_name like 'strandline\\_shop%'";
  production.shop.address.cut();
  await production.until(
    'the slot is free',
    async () => (await production.sql(`select 1 ${slot} and active`)).length === 0,
  );
  await production.shop.untilWritten();
  await production.sql(`select pg_drop_replication_slot(slot_name) ${slot}`, ...meanwhile);
  production.shop.address.mend();
}

function answerKey({ destination }: Environment, answer: () => number | Promise<number>): void {
  destination.answer = (key) => (key === KEY ? answer() : 200);
}

export const INCIDENTS: readonly Incident[] = [
  { name: 'The database is down', course: 'lasts', ...database },
  { name: 'The database restarts within a minute', course: 'passes', ...database },
  { name: 'Redis is down', course: 'lasts', ...redis },
  { name: 'Redis restarts within a minute', course: 'passes', ...redis },
  {
    name: 'The destination is down',
    course: 'lasts',
    logs: /circuit breaker opened/,
    cause({ destination }) {
      destination.stop();
    },
    end: ({ destination }) => destination.start(),
  },
  {
    name: 'One handler hangs',
    course: 'lasts',
    logs: /"code":"HANDLER_TIMEOUT"/,
    cause(production) {
      answerKey(production, () => new Promise(() => undefined));
    },
    async end(production) {
      answerKey(production, () => 200);
      production.destination.stop();
      await production.destination.start();
    },
  },
  {
    name: 'A key is parked',
    course: 'lasts',
    logs: /"code":"KEYS_PARKED"/,
    cause(production) {
      answerKey(production, () => 400);
    },
    async end(production) {
      answerKey(production, () => 200);
      for (const name of production.shop.names)
        await production.shop.project.succeed('retry-all', '--pipeline', name);
    },
  },
  {
    name: 'A key is slow',
    course: 'lasts',
    async cause(production) {
      answerKey(production, () => delay(10_000, 200));
      await production.until('status lists the key as the slowest', async () => {
        return (await statusOf(production)).owner?.details.turns[0]?.key === KEY;
      });
    },
    end(production) {
      answerKey(production, () => 200);
    },
  },
  {
    name: 'The slot is lost, and repaired',
    course: 'passes',
    logs: /"code":"PG_SLOT_MISSING".*repairing the gap/,
    cause: (production) => loseSlot(production),
    end: () => undefined,
  },
  {
    name: 'The slot is lost, and the repair is refused',
    course: 'restarts',
    logs: /"code":"PG_SLOT_MISSING".*The automatic repair was refused/,
    advises: /strandline verify --repair/,
    cause: (production) => loseSlot(production, 'delete from outbox where id <= 5'),
    async end(production) {
      for (const replica of production.replicas) await replica.kill();
      const { stdout } = await production.shop.project.start('verify', '--repair', '--pipeline', 'shop')
        .exited;
      expect(stdout).toMatch(/repair/i);
      await production.startReplicas();
    },
  },
  {
    name: 'The password has changed',
    databases: BOTH,
    course: 'lasts',
    reachesStandby: true,
    logs: /"code":"LOGIN_REFUSED".*"causeCode":"(PG|MYSQL)_AUTHENTICATION"/,
    cause: changePassword,
    end: restorePassword,
  },
  {
    name: 'The password has changed, and connections break',
    course: 'restarts',
    logs: /PG_AUTHENTICATION/,
    async cause(production) {
      await changePassword(production);
      breakConnections(production);
    },
    end: restorePassword,
  },
  {
    name: 'The connection limit is reached',
    course: 'lasts',
    sparesOwner: true,
    logs: /"code":"LOGIN_REFUSED".*allow more connections/,
    advises: /allow more connections/,
    cause: (production) => limitConnections(production, 1),
    end: (production) => limitConnections(production, -1),
  },
  {
    name: 'The connection limit is reached, and connections break',
    course: 'lasts',
    reachesStandby: true,
    logs: /"code":"PG_UNREACHABLE".*allow more connections/,
    advises: /allow more connections/,
    async cause(production) {
      await limitConnections(production, 0);
      breakConnections(production);
    },
    end: (production) => limitConnections(production, -1),
  },
  {
    name: 'The owner dies, and the standby takes over',
    course: 'lasts',
    async cause(production) {
      await production.replicas[0]?.kill();
      await production.delivers();
    },
    end: ({ replicas }) => replicas[0]?.start(),
  },
  {
    name: 'All processes are dead',
    course: 'kills',
    cause: ({ replicas }) => Promise.all(replicas.map((replica) => replica.kill())),
    end: (production) => production.startReplicas(),
  },
];
