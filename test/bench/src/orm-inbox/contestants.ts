import { definePipeline, inbox, listen, type InboxAdapter } from 'strandline';
import type { AdminSession } from '../databases/admin-session.js';
import { DRIVERS } from '../databases/drivers.js';
import { ordinalOf } from '../databases/payload.js';
import { followOutbox } from '../peers/queues/graphile-worker.js';
import { SkipLockedWorker } from '../peers/skip-locked.js';
import { GENERATED } from '../readers/generated-config.js';
import { offsetsFor, QUIET, type OffsetsSettings } from '../readers/pipeline-parts.js';
import type { ReaderSettings } from '../readers/reading.js';
import type { Entry } from './lanes.js';
import type { Effect, Ledger } from './ledger.js';
import { POOL, type OrmClient } from './orm-client.js';

export interface EntrySettings extends ReaderSettings, Entry {
  readonly offsets: OffsetsSettings;
  /** It multiplies every duration, and is 1 at the default `--rows`. */
  readonly scale: number;
  /** Without any proxy. The benchmark's own statements use it. */
  readonly directUrl: string;
}

/** Applies the events that are committed to the outbox. A failure is an unhandled rejection, which ends the process. */
export interface Contestant extends AsyncDisposable {
  /** For a contestant that does not read the outbox. */
  take?(events: readonly Effect[]): Promise<void>;
  rebuild?(): Promise<unknown>;
}

export async function startContestant(
  settings: EntrySettings,
  orm: OrmClient,
  admin: AdminSession,
  ledger: Ledger,
): Promise<Contestant> {
  switch (settings.contestant) {
    case 'inbox':
    case 'unchained':
    case 'shared':
      return startPipeline(settings, orm, admin, ledger);
    case 'bare':
    case 'loop':
      return {
        take: (events) => applyBare(orm, ledger, events, settings.contestant === 'loop' ? 100 : 1),
        [Symbol.asyncDispose]: () => Promise.resolve(),
      };
    case 'skip-locked':
      return SkipLockedWorker.start(settings.url, POOL, async ({ key, payload, completion }) => {
        const effect = effectOf(key, payload);
        const isApplied = await orm.transaction(async (tx) => {
          if ((await orm.execute(tx, completion)) !== 1) return false;
          await orm.apply(tx, effect);
          return true;
        });
        if (isApplied === true) ledger.commit(effect);
      });
    case 'graphile-worker':
      return followOutbox(settings.url, POOL, async ({ key, payload }) => {
        const effect = effectOf(key, payload);
        await orm.transaction((tx) => orm.apply(tx, effect));
        ledger.commit(effect);
      });
  }
}

function effectOf(key: string, payload: string): Effect {
  return { key: Number(key), ordinal: ordinalOf(payload) };
}

async function startPipeline(
  settings: EntrySettings,
  orm: OrmClient,
  admin: AdminSession,
  ledger: Ledger,
): Promise<Contestant> {
  const handle = inbox(
    orm.client as InboxAdapter<unknown>,
    (tx, { key, payloadText }) => orm.apply(tx, effectOf(key, payloadText ?? '')),
    { connections: POOL, shareTransactions: settings.contestant === 'shared' },
  );
  const pipeline = definePipeline({
    name: settings.reader,
    source: DRIVERS[settings.database].source(settings),
    offsets: offsetsFor(settings.offsets),
    ...GENERATED,
    log: QUIET,
    handle: settings.contestant === 'unchained' ? (event, ctx): Promise<void> => handle(event, ctx) : handle,
    async onReplayStart() {
      await admin.query('delete from totals where k >= 0');
    },
  });
  // An inbox that is wrapped would not share transactions, so the pipeline's channel reports the commits.
  const stopListening = listen('strandline:turn:end', ({ event, outcome }) => {
    if (outcome === 'settled') ledger.settle(effectOf(event.key, event.payloadText ?? ''));
  });
  await pipeline.start();
  return {
    rebuild: async () => (await pipeline.rebuild({})).finished,
    [Symbol.asyncDispose]: () => pipeline.stop().finally(stopListening),
  };
}

/** Each connection has its own keys, and applies their events in order. */
async function applyBare(
  orm: OrmClient,
  ledger: Ledger,
  events: readonly Effect[],
  perTransaction: number,
): Promise<void> {
  const work = async (share: number): Promise<void> => {
    const own = events.filter(({ key }) => key % POOL === share);
    for (let from = 0; from < own.length; from += perTransaction) {
      const together = own.slice(from, from + perTransaction);
      await orm.transaction(async (tx) => {
        for (const event of together) await orm.apply(tx, event);
      });
      for (const event of together) ledger.commit(event);
    }
  };
  await Promise.all(Array.from({ length: POOL }, (_, share) => work(share)));
}
