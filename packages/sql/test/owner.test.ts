import { PassThrough } from 'node:stream';
import { createSecureContext } from 'node:tls';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import {
  MysqlEndpoint,
  PostgresEndpoint,
  ServerChange,
  type Connected,
  type DriverSession,
} from '../src/index.js';
import { Connections } from '../src/owner/connections.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const after = (milliseconds: number) => vi.advanceTimersByTimeAsync(milliseconds);
const sleep = (milliseconds: number) => new Promise((resolve) => setTimeout(resolve, milliseconds));

/** It leads to a primary in upper case, a replica in lower case, or nothing. */
class Address {
  leadsTo: string | null = 'A';
  /** A login that fails was refused by the server. */
  answers = true;
  loginTime = 0;
  probes = 0;
  readonly sessions: DriverSession[] = [];
  readonly ended: string[] = [];
  readonly connections = new Connections(
    () => 'db',
    () => ((this.probes += 1), this.#logIn()),
    () => this.answers,
  );
  readonly pool;

  constructor(size: 'growing' | 'fixed' = 'growing') {
    this.pool = this.connections.pool<Connected>('store', size);
    this.connections.hold(this);
  }

  /** The server of each open session. */
  get servers() {
    return this.sessions.flatMap(({ server, socket }) => (socket.destroyed ? [] : server)).join('');
  }

  readonly open = async () => {
    const session = await this.#logIn();
    this.sessions.push(session);
    await this.connections.add(session);
    return { session };
  };

  call(name: string, duration: number, signal = new AbortController().signal) {
    this.pool.take(this.open, signal).then(
      async (item) => {
        await sleep(duration);
        this.ended.push(name);
        await this.pool.release(item);
      },
      () => this.ended.push(`${name} failed`),
    );
  }

  view(operation = new AbortController()) {
    return this.connections.viewOf(operation.signal);
  }

  async #logIn(): Promise<DriverSession> {
    if (this.loginTime > 0) await sleep(this.loginTime);
    if (this.leadsTo === null) throw new Error('refused');
    const [server, socket] = [this.leadsTo.toUpperCase(), new PassThrough()];
    const fail = () => void socket.destroy();
    return {
      server,
      isPrimary: server === this.leadsTo,
      socket,
      fail,
      end: () => Promise.resolve().then(fail),
    };
  }
}

describe('a pool', () => {
  test('gives short calls one session in turn, however long its login takes', async () => {
    const db = Object.assign(new Address(), { loginTime: 2_000 });
    for (const [index, name] of ['a', 'b', 'c'].entries()) db.call(name, 30 - 10 * index);
    await after(4_500);
    expect([db.ended, db.sessions.length]).toEqual([['a', 'b', 'c'], 1]);
  });

  test('lets a call pass any number of blocked ones, and shrinks afterwards', async () => {
    const db = new Address();
    for (let count = 0; count < 5; count += 1) db.call('blocked', 8_000);
    db.call('short', 10);
    await after(1_000);
    expect(db.ended).toEqual(['short']);
    await after(8_000);
    expect(db.servers).toBe('AAAAAA');
    await after(2_000);
    expect(db.servers).toBe('A');
    await after(5_000);
    expect([db.servers, vi.getTimerCount()]).toEqual(['', 0]);
  });

  test('keeps the sessions that a distant server needs, and logs in no more', async () => {
    const db = new Address();
    const seconds = async (count: number) => {
      for (let second = 0; second < count; second += 1) {
        for (let call = 0; call < 5; call += 1) db.call('write', 200);
        await after(1_000);
      }
      return db.sessions.length;
    };
    expect([await seconds(6), await seconds(30), db.ended.length]).toEqual([3, 3, 180]);
  });

  test('makes do with its sessions at a connection limit', async () => {
    const db = new Address();
    db.call('long', 3_000);
    await after(1);
    db.leadsTo = null;
    db.call('short', 10);
    await after(3_100);
    expect(db.ended).toEqual(['long', 'short']);
  });

  test('fails all waiting calls with one login if it has no session', async () => {
    const db = Object.assign(new Address(), { loginTime: 5_000, leadsTo: null });
    db.call('a', 10);
    db.call('b', 10);
    await after(5_000);
    expect(db.ended).toEqual(['a failed', 'b failed']);
  });

  test('keeps the login of a caller that stops, for the others', async () => {
    const [db, stop] = [Object.assign(new Address(), { loginTime: 50 }), new AbortController()];
    db.connections.hold(stop);
    db.call('stopped', 10, stop.signal);
    db.call('other', 10);
    stop.abort();
    await db.connections.leave(stop);
    await after(60);
    expect([db.ended, db.servers]).toEqual([['stopped failed', 'other'], 'A']);
  });

  test('leaves nothing behind its last holder, not even a login in progress', async () => {
    const db = Object.assign(new Address(), { loginTime: 50 });
    db.call('running', 300);
    db.call('waiting', 10);
    await after(170);
    await db.connections.leave(db);
    await after(1_000);
    expect([db.ended[0], db.sessions.length, db.servers, vi.getTimerCount()]).toEqual([
      'waiting failed',
      2,
      '',
      0,
    ]);
  });

  test('of a fixed size keeps its one session, busy or idle', async () => {
    const db = new Address('fixed');
    db.call('long', 3_000);
    db.call('short', 10);
    await after(60_000);
    expect([db.ended, db.sessions.length, db.servers]).toEqual([['long', 'short'], 1, 'A']);
  });

  test('gives up its idle sessions for a new login at a connection limit', async () => {
    const db = new Address();
    for (let count = 0; count < 5; count += 1)
      await db.pool.release(await db.pool.borrow(db.open, undefined));
    expect(db.servers).toBe('AA');
    const full = Object.assign(new Error('too many connections'), { code: '53300' });
    await db.pool.borrow(() => (db.servers === '' ? db.open() : Promise.reject(full)), undefined);
    expect(db.servers).toBe('A');
  });

  test('closes a session that was changed, and lends none with other settings', async () => {
    const db = new Address();
    const view = db.view();
    await db.pool.release(await db.pool.borrow(db.open, view), false);
    await db.pool.release(await db.pool.borrow(db.open, view));
    await db.connections.pool('source').borrow(db.open, view);
    expect([db.sessions.length, db.servers]).toEqual([3, 'AA']);
  });
});

describe('the watch', () => {
  test.each([
    ['stays', 'A', 'AAA', 1],
    ['moves to a primary', 'B', '', 16],
    ['moves to a replica', 'b', 'AAA', 1],
    ['leads nowhere', null, 'AAA', 1],
  ])('of an address that %s serves all sessions', async (_, leadsTo, left, probes) => {
    const db = new Address();
    await Promise.all([db.open(), db.open(), db.open()]);
    db.leadsTo = leadsTo;
    await after(5_000);
    expect([db.servers, db.probes]).toEqual([left, probes]);
  });

  test('closes the former primary before anyone can use the new one', async () => {
    const db = new Address();
    await db.open();
    db.leadsTo = 'B';
    await db.open();
    expect(db.servers).toBe('B');
  });
});

describe('an operation', () => {
  test('begins with a login, and then reuses sessions and needs no probe', async () => {
    const db = new Address();
    await db.pool.release(await db.open());
    const view = db.view();
    for (let count = 0; count < 5; count += 1) {
      await db.pool.release(await db.pool.borrow(db.open, view));
      await db.connections.check(view);
    }
    expect([db.sessions.length, db.probes]).toEqual([2, 0]);
  });

  test.each(['B', 'b'])('ends when a login reaches %s, and another one may begin there', async (other) => {
    const db = new Address();
    const view = db.view();
    await db.pool.borrow(db.open, view);
    db.leadsTo = other;
    await db.pool.release(await db.pool.borrow(db.open, db.view()));
    await db.connections.check(view);
    await expect(db.pool.borrow(db.open, view)).rejects.toThrow(ServerChange);
  });

  test('uses no session from before a change of its grants', async () => {
    const db = new Address();
    await db.pool.release({ ...(await db.open()), grants: 'old' });
    const [view, open] = [db.view(), async () => ({ ...(await db.open()), grants: 'new' })];
    await db.connections.check(view);
    expect([await db.pool.borrow(open, view), await db.pool.borrow(open, view)]).toMatchObject([
      { grants: 'new' },
      { grants: 'new' },
    ]);
  });

  test('checks the address of its SQL store each time if its source is elsewhere', async () => {
    const db = new Address();
    const view = db.view();
    await db.open();
    await db.connections.check(view);
    db.leadsTo = 'B';
    await db.connections.check(view);
    expect(db.servers).toBe('');
  });

  test('reads a fact itself if the operation that was reading it has stopped', async () => {
    const { connections } = new Address();
    const stopped = connections.once('timeline', 'A', () => Promise.reject(new Error('stopped')));
    const others = [1, 2].map((now) => connections.once('timeline', 'A', () => Promise.resolve(now)));
    expect(await Promise.all([stopped.catch(String), ...others])).toEqual(['Error: stopped', 1, 1]);
  });

  test('keeps sessions and facts only until it ends', async () => {
    const [db, operation] = [new Address(), new AbortController()];
    await db.connections.leave(db);
    await db.pool.release(await db.pool.borrow(db.open, db.view(operation)));
    const ask = (server: string, now: number) =>
      db.connections.once('timeline', server, () => Promise.resolve(now));
    expect([db.servers, await ask('A', 1), await ask('A', 2), await ask('B', 3)]).toEqual(['A', 1, 1, 3]);
    await expect(
      db.connections.once('timeline', 'C', () => Promise.reject(new Error('lost'))),
    ).rejects.toThrow('lost');
    expect(await Promise.all([ask('C', 5), ask('C', 6)])).toEqual([5, 5]);
    operation.abort();
    await after(0);
    expect([db.servers, await ask('C', 4), db.view(operation)]).toEqual(['', 4, undefined]);
  });
});

test('endpoints share their connections only if address, credentials and settings are equal', () => {
  const password = () => 'token';
  const create = () =>
    [
      ...['u:p@h/a', 'u:q@h/a', 'v:p@h/a', 'u:p@h/b', 'u:p@i/a', 'u:p@h/a?sslmode=require'].flatMap(
        (rest) => [new PostgresEndpoint(`postgres://${rest}`), new MysqlEndpoint(`mysql://${rest}`)],
      ),
      new PostgresEndpoint('postgres://u:p@h/a?options=-c%20search_path%3Dx'),
      new PostgresEndpoint({ host: 'h', password }),
      new PostgresEndpoint({ host: 'h', ssl: { ca: Buffer.from('ca') } }),
      new PostgresEndpoint({ host: 'h', ssl: { secureContext: createSecureContext() } }),
      new PostgresEndpoint({ host: 'h', password: () => 'token' }),
    ].map((endpoint) => endpoint.shared().connections);
  const first = create();
  // Only the last two are not known to be equal.
  expect([new Set(first).size, new Set([...first, ...create()]).size]).toEqual([17, 19]);
});

describe('a refusal of new logins', () => {
  async function refusing(answers = true) {
    const db = Object.assign(new Address(), { answers });
    await db.open();
    db.leadsTo = null;
    return db;
  }

  test('is known from the second check on, without further logins, until one succeeds', async () => {
    const db = await refusing();
    await after(5_000);
    expect(db.connections.refusal).toBeNull();
    await after(5_000);
    expect([db.connections.refusal, db.probes]).toEqual([new Error('refused'), 2]);
    db.leadsTo = 'A';
    await after(5_000);
    expect(db.connections.refusal).toBeNull();
  });

  test('is forgotten with the last session, because the checks end there', async () => {
    const db = await refusing();
    await after(10_000);
    await db.sessions[0]?.end();
    await vi.waitFor(() => {
      expect(db.connections.refusal).toBeNull();
    });
  });

  test('is not inferred from a server that does not answer', async () => {
    const db = await refusing(false);
    await after(20_000);
    expect(db.connections.refusal).toBeNull();
  });
});
