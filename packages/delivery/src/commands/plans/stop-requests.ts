import { randomUUID } from 'node:crypto';
import { crc32 } from 'node:zlib';
import type { InstanceReport } from '@strandline/core';
import { errorFields } from '../../support/error-fields.js';
import type { OperatedSession, OperationsContext } from '../context.js';
import { publish } from '../messages.js';
import { checksumsOf, LIFETIME, POLL_INTERVAL, REMOTE_WAIT, REPLY, REQUEST } from './stop-delivery.js';

/** What an owner has done for one request. */
interface Served {
  readonly until: number;
  readonly stopped: Map<string, OperatedSession>;
  readonly confirmed: Set<string>;
  readonly ends: (() => void)[];
}

/** The owner's side of `stopDelivery`. It looks for requests only while it delivers dead letters. */
export class StopRequests {
  readonly #context: OperationsContext;
  readonly #served = new Map<string, Served>();
  #isServing = false;

  constructor(context: OperationsContext) {
    this.#context = context;
  }

  /** Called about once a second. */
  serve(): void {
    // The register may be unreachable, and never show that a request has ended.
    this.#end(({ until }) => until < performance.now());
    const isDelivering = this.#context.runner
      .sessions()
      .some(({ deadLetters }) => deadLetters?.hasUnparkedKeys);
    if (this.#isServing || (!isDelivering && this.#served.size === 0)) return;
    this.#isServing = true;
    this.#serveAll()
      .catch((error: unknown) => {
        this.#context.log.debug({ err: errorFields(error) }, 'cannot check for requests to stop keys');
      })
      .finally(() => {
        this.#isServing = false;
      });
  }

  async #serveAll(): Promise<void> {
    const { name, offsets } = this.#context;
    const requests = (await offsets.instances.list(name)).filter(({ state }) => state === REQUEST);
    this.#end((_, id) => !requests.some((request) => request.id === id));
    for (const request of requests) await this.#serveOne(request);
  }

  async #serveOne(request: InstanceReport): Promise<void> {
    const fresh: Served = {
      until: performance.now() + LIFETIME,
      stopped: new Map(),
      confirmed: new Set(),
      ends: [],
    };
    const served = this.#served.get(request.id) ?? fresh;
    this.#served.set(request.id, served);
    const { stopped, confirmed, ends } = served;
    const wanted = new Set(checksumsOf(request));
    const atRest: string[] = [];
    for (const session of this.#context.runner.sessions()) {
      const { interventions, deadLetters } = session;
      const keys = [...(deadLetters?.storedKeys() ?? [])].filter(
        (key) => !confirmed.has(key) && wanted.has(crc32(key)),
      );
      ends.push(interventions.stop(keys.filter((key) => stopped.get(key) !== session)));
      for (const key of keys) stopped.set(key, session);
      const running = new Set(await interventions.untilAtRest(keys, POLL_INTERVAL));
      for (const key of keys) if (!running.has(key)) atRest.push(key);
    }
    if (atRest.length === 0) return;
    const details = { keys: [...new Set(atRest.map((key) => crc32(key)))] };
    await publish(this.#context, `${request.id}.${randomUUID().slice(0, 8)}`, REPLY, details, REMOTE_WAIT);
    for (const key of atRest) confirmed.add(key);
  }

  #end(isOver: (served: Served, id: string) => boolean): void {
    for (const [id, served] of this.#served) {
      if (!isOver(served, id)) continue;
      this.#served.delete(id);
      for (const end of served.ends) end();
    }
  }
}
