/**
 * The defaults of the ports' optional members. A member has one only if leaving it out means "none" or "nothing to do". One whose
 * absence means "cannot tell" or "cannot do", such as `relate` or `pruner`, stays optional, so that its caller has to decide.
 * Streams and log states are used as they are, because a proxy would slow down `compare`, which is called for each event.
 */
import type { DeadLetterStore, HistoryStore, LogRecovery, OutboxReader, Source } from '@strandline/core';
import { overlay } from './overlay.js';

type With<Port, Name extends keyof Port> = Port & { readonly [One in Name]-?: NonNullable<Port[One]> };
type Request<Name extends 'outbox' | 'recovery' | 'sibling'> = Parameters<Required<Source>[Name]>[0];

export type CompleteOutbox = With<OutboxReader, keyof typeof OUTBOX>;
export type CompleteRecovery = With<LogRecovery, keyof typeof RECOVERY>;
export type CompleteHistory = With<HistoryStore, keyof typeof HISTORY>;
export type CompleteStore = With<DeadLetterStore, 'first' | 'remove' | 'diagnose'>;

export interface CompleteSource extends With<Source, keyof typeof SOURCE> {
  /** The source without defaults: for the public API, and to tell without a connection whether it can have a table. */
  readonly given: Source;
  outbox(request: Request<'outbox'>): Promise<CompleteOutbox | null>;
  sibling(request: Request<'sibling'>): Promise<CompleteSource>;
  recovery?(request: Request<'recovery'>): Promise<CompleteRecovery>;
}

const nothing = (): Promise<void> => Promise.resolve();
const no = (): Promise<boolean> => Promise.resolve(false);
const none = (): Promise<null> => Promise.resolve(null);
const empty = (): Promise<never[]> => Promise.resolve([]);

const SOURCE = { needsFinalRelease: no, diagnose: empty };
const OUTBOX = {
  remap: empty,
  hasRowsWithoutId: no,
  hasFirstRow: no,
  orderValues: empty,
  hiddenTables: none,
};
const HISTORY = { accepted: () => Promise.resolve(new Map<string, null>()), erased: empty, compact: no };
const RECOVERY = {
  isUnproven: no,
  findKeptLog: none,
  lock: () => Promise.resolve({ isHeld: () => Promise.resolve(true), release: nothing }),
  undoRestart: nothing,
};

/** Never changes the port, and returns the port itself if it lacks nothing. */
function filled<Port extends object, Name extends keyof Port>(
  port: Port,
  defaults: Pick<NoInfer<Port>, Name>,
): With<Port, Name> {
  const missing = Object.entries(defaults).filter(([name]) => typeof port[name as Name] !== 'function');
  const complete: object = missing.length === 0 ? port : overlay<object>(port, Object.fromEntries(missing));
  return complete as With<Port, Name>;
}

/** Also completes the ports that the source opens. */
export function completeSource(given: Source): CompleteSource {
  const source = filled(given, SOURCE);
  return overlay(source as CompleteSource, {
    given,
    async outbox(request) {
      const outbox = await given.outbox?.(request);
      return outbox ? filled(outbox, OUTBOX) : null;
    },
    sibling: async (request) => completeSource((await given.sibling?.(request)) ?? given),
    ...(given.recovery && {
      recovery: async (request) => filled(await (given as Required<Source>).recovery(request), RECOVERY),
    }),
  });
}

export function completeStore(store: DeadLetterStore): CompleteStore {
  // In turns, because each read has a payload.
  let turn: Promise<unknown> = Promise.resolve();
  const first: CompleteStore['first'] = (fence, key) => {
    const found = turn.then(async () => (await store.read(fence, key, 1))[0] ?? null);
    turn = found.then(nothing, nothing);
    return found;
  };
  return filled(store, { first, remove: (fence, letters) => store.handled(fence, letters), diagnose: empty });
}

export function completeHistory(store: HistoryStore): CompleteHistory {
  return filled(store, HISTORY);
}
