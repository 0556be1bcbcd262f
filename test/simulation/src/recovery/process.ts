import { StrandlineError } from '@strandline/core';
import type { Random } from '@strandline/test-kit/random';
import type { Clock, Machine, Scheduled } from '../clock.js';

/** Milliseconds after which a caller gives up. */
const TIMEOUT = 25;
/** Milliseconds after which an operator's command counts as hanging. */
export const COMMAND_TIMEOUT = 20_000;

/** A server as a process reaches it. */
export interface Link {
  /** The code of the transient error of a call that fails. */
  readonly code: string;
  /** The share of calls that are lost, or applied without a reply. */
  readonly failing: () => number;
  /** Called on the server after each call. */
  readonly served?: (method: string, args: readonly unknown[]) => void;
}

/** Methods that return another part of a store, and methods that need no server. */
const PARTS: ReadonlySet<string> = new Set(['history', 'idLists', 'state', 'desk']);
const LOCAL: ReadonlySet<string> = new Set(['relationOf']);

type Method = (...args: unknown[]) => unknown;

/** A simulated process, and its calls over the network. */
export class Process implements Machine {
  readonly overdue: Scheduled[] = [];
  readonly isPaused = false;
  readonly clockSkew = 0;
  isDead = false;
  /** How often the SQL store had been restored when this process last began to open its source. */
  restoresAtOpen = 0;
  /** When that was, by the world's clock. Before that, when the process began. */
  openedAt: number;
  readonly #clock: Clock;
  readonly #random: Random;

  constructor(
    readonly name: string,
    clock: Clock,
    random: Random,
  ) {
    this.openedAt = clock.now;
    this.#clock = clock;
    this.#random = random;
  }

  /** Resolves in this process, unless it is dead by then. */
  wait(delay: number = this.#latency()): Promise<void> {
    return new Promise((resolve) => {
      this.#clock.answer(this, delay, resolve);
    });
  }

  between(least: number, most: number): number {
    return least + this.#random.unit() * (most - least);
  }

  /** Does the work on a server. A request that was sent arrives even if the process dies. */
  async call<T>(link: Link, work: () => T | Promise<T>): Promise<T> {
    const fails = this.#random.chance(link.failing());
    const isLost = fails && this.#random.chance(0.5);
    const result = new Promise<T>((resolve) => {
      if (this.isDead || isLost) return;
      this.#clock.after(this.#latency(), () => {
        resolve((async () => work())());
      });
    });
    const answered = result.catch(() => undefined);
    if (fails) {
      await this.wait(TIMEOUT);
      throw new StrandlineError(link.code, 'The simulated server did not answer.', 'Wait.', {
        transient: true,
      });
    }
    await answered;
    await this.wait();
    return result;
  }

  /** A client whose methods, and those of its parts, run on the server that `target` returns at the time. */
  remote<T extends object>(link: Link, target: () => T): T {
    const members = new Map<PropertyKey, unknown>();
    return new Proxy(target(), {
      get: (_, name) => {
        if (!members.has(name)) members.set(name, this.#member(link, target, name));
        return members.get(name);
      },
    });
  }

  #member(link: Link, target: () => object, name: string | symbol): unknown {
    const member: unknown = Reflect.get(target(), name);
    if (typeof member === 'object' && member !== null)
      return this.remote(link, () => Reflect.get(target(), name) as object);
    if (typeof member !== 'function') return member;
    const method = String(name);
    const invoke: Method = (...args) => Reflect.apply(Reflect.get(target(), name) as Method, target(), args);
    if (LOCAL.has(method)) return invoke;
    // The servers outlive their clients.
    if (method === 'close' || name === Symbol.asyncDispose) return () => Promise.resolve();
    // The history's own `state` is a query, and takes the pipeline.
    if (PARTS.has(method) && (method !== 'state' || member.length === 0))
      return (...args: unknown[]) => {
        const part = invoke(...args) as object;
        return this.remote(link, () => part);
      };
    if (member.constructor.name === 'AsyncGeneratorFunction')
      return (...args: unknown[]) => this.#pages(link, invoke(...args) as AsyncIterator<unknown>);
    return (...args: unknown[]) =>
      this.call(link, () => {
        const result = invoke(...args);
        link.served?.(method, args);
        return result;
      });
  }

  async *#pages(link: Link, pages: AsyncIterator<unknown>): AsyncGenerator {
    for (;;) {
      const page = await this.call(link, () => pages.next());
      if (page.done === true) return;
      yield page.value;
    }
  }

  #latency(): number {
    return this.between(0.1, 2);
  }
}
