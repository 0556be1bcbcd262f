import type { DueWitnesses, HandlerEnvironment, OutboxEvent, ReplayRun } from '@strandline/core';
import { NONE_DUE } from '../../engine/witnesses.js';
import type { TraceContext } from '@strandline/outbox/internal/trace';
import { ByteReader, ByteWriter } from './bytes.js';
import { readEvent, writeEvent } from './events.js';

/** The values that consecutive calls of a session have in common. */
export interface CallScope {
  readonly pipeline: string;
  readonly eventsOf: string;
  /** It changes only with `sessionId`. */
  readonly environment?: HandlerEnvironment | undefined;
  readonly sessionId?: string | undefined;
  readonly replay?: boolean | undefined;
  readonly replayRun?: ReplayRun | null;
  /** It changes only with `sessionId`. */
  readonly usesLiveRecords?: boolean | undefined;
  readonly outboxServer?: string | null | undefined;
  /** It changes only with `sessionId`. */
  readonly storeServers?: string | null | undefined;
  readonly settledBefore: string | null;
}

export interface EncodedCall {
  /** 32 bits; unique among the thread's pending calls. */
  readonly id: number;
  readonly scope: CallScope;
  /** The index of the handler's module. */
  readonly handler: number;
  readonly attempt: number;
  /** The span that is active at the call on the main thread; null without one. */
  readonly trace: TraceContext | null;
  readonly witnesses?: DueWitnesses | undefined;
  /** A single event, or the events of a batch. */
  readonly events: readonly OutboxEvent[];
}

/** The tag byte of each record in a message. */
const SCOPE = 0;
const CALL = 1;
/** The bits that follow a replay's run. */
const REBUILD = 1;
const FIRST_DELIVERY = 2;
const OVERTAKEN = 4;
const LIVE_RECORDS = 8;

/**
 * Encodes a message: the enabled log levels, then the calls. A scope is written before the first call and whenever it
 * changes.
 */
export class CallWriter {
  readonly #to: ByteWriter;
  #pipeline = '';
  #eventsOf = '';
  #sessionId: string | undefined;
  #outboxServer: CallScope['outboxServer'];
  #replay: CallScope['replay'];
  #replayRun: ReplayRun | null = null;
  #settledBefore: string | null = null;

  constructor(size?: number) {
    this.#to = new ByteWriter(size);
  }

  get length(): number {
    return this.#to.length;
  }

  /** @param levels returns a bit for each enabled log level; called once per message */
  add(call: EncodedCall, levels: () => number): void {
    const to = this.#to;
    const isFirst = to.length === 0;
    if (isFirst) to.byte(levels());
    if (isFirst || this.#scopeDiffers(call.scope)) this.#writeScope(call.scope);
    to.byte(CALL);
    to.uint32(call.id);
    const length = to.reserveUint32();
    const begun = to.length;
    to.uint32(call.handler);
    to.uint32(call.attempt);
    to.nullableString(call.trace === null ? null : call.trace.traceparent);
    if (call.trace !== null) to.nullableString(call.trace.tracestate ?? null);
    // An empty text spares the calls of other handlers than an inbox the work.
    to.nullableString(
      call.witnesses === NONE_DUE ? '' : call.witnesses ? JSON.stringify(call.witnesses) : null,
    );
    to.uint32(call.events.length);
    for (const event of call.events) writeEvent(to, event);
    to.setUint32(length, to.length - begun);
  }

  take(): ArrayBuffer {
    return this.#to.take();
  }

  #scopeDiffers({
    pipeline,
    eventsOf,
    sessionId,
    outboxServer,
    replay,
    replayRun = null,
    settledBefore,
  }: CallScope): boolean {
    return (
      pipeline !== this.#pipeline ||
      eventsOf !== this.#eventsOf ||
      sessionId !== this.#sessionId ||
      outboxServer !== this.#outboxServer ||
      replay !== this.#replay ||
      replayRun !== this.#replayRun ||
      settledBefore !== this.#settledBefore
    );
  }

  #writeScope({
    pipeline,
    eventsOf,
    environment,
    sessionId,
    outboxServer,
    storeServers = null,
    usesLiveRecords,
    replay,
    replayRun = null,
    settledBefore,
  }: CallScope): void {
    this.#to.byte(SCOPE);
    this.#to.nullableString(pipeline);
    this.#to.nullableString(eventsOf);
    this.#to.nullableString(settledBefore);
    this.#to.nullableString(sessionId ?? null);
    this.#to.nullableString(outboxServer ?? null);
    this.#to.nullableString(storeServers);
    this.#to.nullableString(environment?.id ?? null);
    if (environment !== undefined) this.#to.nullableString(environment.keyPart);
    this.#to.nullableString(replayRun?.id ?? null);
    if (replayRun !== null) {
      this.#to.nullableString(replayRun.rebuilds);
      this.#to.byte(
        (replayRun.isRebuild ? REBUILD : 0) |
          (replay === false ? FIRST_DELIVERY : 0) |
          (replayRun.isOvertaken ? OVERTAKEN : 0) |
          (usesLiveRecords === true ? LIVE_RECORDS : 0),
      );
    }
    this.#replay = replay;
    this.#replayRun = replayRun;
    this.#pipeline = pipeline;
    this.#eventsOf = eventsOf;
    this.#sessionId = sessionId;
    this.#outboxServer = outboxServer;
    this.#settledBefore = settledBefore;
  }
}

export class CallReader {
  readonly levels: number;
  readonly #from: ByteReader;
  #scope: CallScope = { pipeline: '', eventsOf: '', settledBefore: null };
  #length = 0;

  constructor(bytes: ArrayBuffer) {
    this.#from = new ByteReader(bytes);
    this.levels = this.#from.byte();
  }

  get atEnd(): boolean {
    return this.#from.atEnd;
  }

  /** Returns the id of the next call. The caller must then `read` or `skip` it. */
  next(): number {
    const from = this.#from;
    if (from.byte() === SCOPE) {
      this.#scope = {
        pipeline: from.string(),
        eventsOf: from.string(),
        settledBefore: from.nullableString(),
        sessionId: from.nullableString() ?? undefined,
        outboxServer: from.nullableString() ?? undefined,
        storeServers: from.nullableString() ?? undefined,
        environment: readEnvironment(from),
      };
      const id = from.nullableString();
      if (id !== null) {
        const [rebuilds, bits] = [from.nullableString(), from.byte()];
        const replayRun: ReplayRun = {
          id,
          rebuilds,
          ...((bits & REBUILD) !== 0 && { isRebuild: true }),
          ...((bits & OVERTAKEN) !== 0 && { isOvertaken: true }),
        };
        this.#scope = {
          ...this.#scope,
          replayRun,
          ...((bits & FIRST_DELIVERY) !== 0 && { replay: false }),
          ...((bits & LIVE_RECORDS) !== 0 && { usesLiveRecords: true }),
        };
      }
      from.byte();
    }
    const id = from.uint32();
    this.#length = from.uint32();
    return id;
  }

  skip(): void {
    this.#from.skip(this.#length);
  }

  read(id: number): EncodedCall {
    const from = this.#from;
    const handler = from.uint32();
    const attempt = from.uint32();
    const traceparent = from.nullableString();
    const trace =
      traceparent === null ? null : { traceparent, tracestate: from.nullableString() ?? undefined };
    const due = from.nullableString();
    const witnesses = due === null ? undefined : due === '' ? NONE_DUE : (JSON.parse(due) as DueWitnesses);
    const events: OutboxEvent[] = [];
    for (let left = from.uint32(); left > 0; left -= 1) events.push(readEvent(from));
    return { id, scope: this.#scope, handler, attempt, trace, witnesses, events };
  }
}

function readEnvironment(from: ByteReader): HandlerEnvironment | undefined {
  const id = from.nullableString();
  return id === null ? undefined : { id, keyPart: from.nullableString() };
}
