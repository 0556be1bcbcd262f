import {
  OwnershipLostError,
  type LogReader,
  type LogReaderRequest,
  type LogState,
  type OpenRequest,
  type Source,
  type SourceStream,
  WITHOUT_STORE,
} from '@strandline/core';
import { compare, LOG_START } from './log.js';
import type { Member } from './member.js';
import { Reader } from './reader.js';
import { Stream } from './stream.js';
import type { World } from './world.js';

const IDENTITY = { log: 'simulated' };

/** A log that one process reads at a time, as with a Postgres slot or a MySQL lock. */
export class SimulatedSource implements Source {
  readonly [WITHOUT_STORE] = true;
  readonly name = 'simulated';
  readonly #world: World;
  readonly #member: Member;

  constructor(world: World, member: Member) {
    this.#world = world;
    this.#member = member;
  }

  async open(request: OpenRequest): Promise<SourceStream> {
    const { server, promises } = this.#world;
    const member = this.#member;
    await this.#answer();
    while (!server.isFree) {
      if (request.signal.aborted) throw new OwnershipLostError('Stopped while standing by.');
      request.standby('another one');
      await this.#free(request.signal);
    }
    if (request.signal.aborted) throw new OwnershipLostError('Stopped while standing by.');
    const session = server.take(member.name);
    member.session = session;
    try {
      await request.load();
      const offset = await request.claim({ identity: IDENTITY, watermark: LOG_START });
      const stream = new Stream(this.#world, member, session, offset, request);
      member.stream = stream;
      promises.owns(member, offset);
      return stream;
    } catch (error) {
      server.free(session);
      throw error;
    }
  }

  async reader({ from }: LogReaderRequest): Promise<LogReader> {
    await this.#answer();
    if (typeof from === 'string' || 'time' in from) throw new Error('nothing is replayed here');
    return new Reader(this.#world, this.#member, from.after);
  }

  /** An owner that finds dead letters but no saved offset checks that the log reaches them. */
  inspect(): Promise<LogState> {
    return Promise.resolve({
      identity: IDENTITY,
      head: this.#world.log.end,
      earliest: this.#world.server.released,
      retainedBytes: null,
      bytesBehind: () => null,
      compare,
    });
  }

  #answer(): Promise<void> {
    return new Promise((resolve) => {
      this.#world.clock.answer(this.#member, this.#world.latency(), resolve);
    });
  }

  /** Resolves when the server reports the lock as free, or the signal aborts. */
  #free(signal: AbortSignal): Promise<void> {
    const { clock, server } = this.#world;
    return new Promise((resolve) => {
      signal.addEventListener('abort', () => {
        resolve();
      });
      server.onFree(() => {
        clock.answer(this.#member, this.#world.latency(), resolve);
      });
    });
  }
}
