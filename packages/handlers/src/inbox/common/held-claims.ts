import { callRecordOf, type HandlerContext, type HandlerEnvironment } from '@strandline/core';
import { apartName, claimDigest, type Role } from './claim-rows.js';
import type { Claims } from './claims.js';
import { InboxError } from './errors.js';

/** Milliseconds after which a claim is looked at again. */
const INTERVAL = 60_000;

interface Held {
  readonly pipeline: string;
  readonly environment: HandlerEnvironment;
  readonly digest: string;
  role: Role | undefined;
  /** Whether effects may run. */
  isValid: boolean;
  taking: Promise<void> | null;
  /** The sessions that have looked at the claim since `dueAt` was set. */
  readonly sessions: Set<string | undefined>;
  dueAt: number;
}

/**
 * The claims that one inbox has taken. Only the first event waits for its claim. But a failover, a restore or a `TRUNCATE` can remove
 * it, and the next process would then take the later records for another environment's. So each session, and each minute with
 * events, stores it again if it is missing. No event waits for that, because the pool may still have connections to a former server.
 *
 * A pipeline without an environment claims nothing, and nor does a context that a test has built.
 */
export class HeldClaims {
  readonly #claims: Claims;
  readonly #held: Held[] = [];

  constructor(claims: Claims) {
    this.#claims = claims;
  }

  /** Null if the call's effects may run. Otherwise a function that takes the claim, and can throw `INBOX_ENVIRONMENT`. */
  missingFor(ctx: HandlerContext): (() => Promise<void>) | null {
    const held = this.#of(ctx);
    if (held === undefined) return null;
    if (performance.now() >= held.dueAt) {
      held.sessions.clear();
      held.dueAt = performance.now() + INTERVAL;
    }
    const isDue = !held.sessions.has(ctx.sessionId);
    if (isDue) held.sessions.add(ctx.sessionId);
    if (!held.isValid) return () => this.#take(held);
    if (isDue) this.#take(held).catch(() => undefined);
    return null;
  }

  /** The value of the column `inbox` for the call's records under this name, once its claim is taken. */
  nameFor(ctx: HandlerContext, name: string): string {
    const held = this.#of(ctx);
    return held?.role === 'apart' ? apartName(name, held.digest) : name;
  }

  /**
   * `nameFor` outside a call, by the table as it is now.
   * @throws `INBOX_ENVIRONMENT`
   */
  async nameIn(
    pipeline: string,
    environment: HandlerEnvironment,
    name: string,
    takes: boolean,
  ): Promise<string> {
    const held = this.#find(pipeline, environment);
    if (takes) await this.#take(held);
    const role = takes ? held.role : await this.#claims.peek({ pipeline, environment, had: held.role });
    return role === 'apart' ? apartName(name, held.digest) : name;
  }

  /** The refusal that the first event would meet, or null. Changes nothing. */
  async refusal(pipeline: string, environment: HandlerEnvironment | null): Promise<InboxError | null> {
    const had = environment === null ? undefined : this.#find(pipeline, environment).role;
    try {
      await this.#claims.peek({ pipeline, environment, had });
      return null;
    } catch (error) {
      if (isRefusal(error)) return error;
      throw error;
    }
  }

  /** The table is gone. */
  lost(): void {
    for (const held of this.#held) held.isValid = false;
  }

  #of(ctx: HandlerContext): Held | undefined {
    const call = callRecordOf(ctx);
    return call?.environment && this.#find(call.eventsOf ?? ctx.pipeline, call.environment);
  }

  #find(pipeline: string, environment: HandlerEnvironment): Held {
    for (const held of this.#held)
      if (held.pipeline === pipeline && held.environment.id === environment.id) return held;
    const held: Held = {
      pipeline,
      environment,
      digest: claimDigest(environment.id),
      role: undefined,
      isValid: false,
      taking: null,
      sessions: new Set(),
      dueAt: 0,
    };
    this.#held.push(held);
    return held;
  }

  /** Concurrent calls share one attempt, unless it hangs for as long as the interval. */
  #take(held: Held): Promise<void> {
    if (held.taking !== null) return held.taking;
    const { pipeline, environment, role: had } = held;
    const end = (): void => {
      clearTimeout(timer);
      if (held.taking === taking) held.taking = null;
    };
    const timer = setTimeout(end, INTERVAL).unref();
    const taking: Promise<void> = this.#claims
      .take({ pipeline, environment, had })
      .then(
        (role) => {
          held.role = role;
          held.isValid = true;
        },
        (error: unknown) => {
          if (isRefusal(error)) held.isValid = false;
          throw error;
        },
      )
      .finally(end);
    return (held.taking = taking);
  }
}

function isRefusal(error: unknown): error is InboxError {
  return error instanceof InboxError && error.code === 'INBOX_ENVIRONMENT';
}
