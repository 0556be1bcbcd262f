import { databaseOf, type LogReaderRequest, type Offset, type OffsetSeed } from '@strandline/core';
import { isOtherLog } from '../checkpoint/log-relation.js';
import type { FormerProgress } from '../checkpoint/moved-progress.js';
import type { ProgressConfig } from '../checkpoint/progress.js';
import { errorFields } from '../support/error-fields.js';
import { decodeProgress, recordsOf } from '../support/progress.js';
import { nextSave, RECENT } from './being-saved.js';
import type { Facts, Owner } from './facts.js';
import type { Readers } from './judge.js';
import { unavailable, type ReadContext } from './read-stores.js';
import { StoredRefusal, type Refused } from './stored-refusal.js';

interface Occasion {
  /** It writes nothing, and has no takeover to delay. */
  readonly isDiagnosis: boolean;
  /** The offset, if the caller has just read it. */
  readonly saved?: Offset | null | undefined;
}

/** The facts about where the offset is saved from, with what one process has seen of that so far. */
export class OwnerFacts {
  readonly #config: ProgressConfig;
  readonly #request: Omit<LogReaderRequest, 'from'>;
  readonly #address: string | undefined;
  readonly #servers = new Set<string>();
  /** The offset that was last watched in vain. */
  #idle = '';

  constructor(config: ProgressConfig, { signal, log }: ReadContext) {
    this.#config = config;
    this.#request = { pipeline: config.name, signal, log };
    this.#address = databaseOf(config.source)?.address;
  }

  /** For one decision. */
  readers({ isDiagnosis, saved: known }: Occasion): Readers {
    const { name, offsets, source } = this.#config;
    const lift = async (): Promise<void> => {
      if (!isDiagnosis) await this.#refusal('offset').lift();
    };
    let saved: Offset | null = null;
    let last: OffsetSeed | null = null;
    const lastOwner = async (): Promise<Facts['lastOwner']> => {
      saved = known === undefined ? await offsets.load(name) : known;
      // A reset of production's offset does not open it to a copy.
      last = saved ?? (await offsets.replaced(name))?.offset ?? null;
      if (last === null) return lift().then(() => null);
      const { ownerAddress, ownerServer, fencedAddress, fencedServer } = recordsOf(last.identity);
      if (ownerAddress === this.#address && ownerServer !== undefined) this.#servers.add(ownerServer);
      return {
        ...ownerOf(last),
        fencedAddress,
        fencedServer,
        isCommitted: saved !== null && decodeProgress(saved).isCommitted,
        isRecent: saved !== null && isRecent(saved),
      };
    };
    const runningServer = async (): Promise<string> => {
      const server = (await databaseOf(source)?.runningServer?.(this.#request)) ?? '';
      this.#servers.add(server);
      if (last !== null && ownerOf(last).server === server) await lift();
      return server;
    };
    return {
      address: () => this.#address,
      mayWatch: () => true,
      lastOwner: () => lastOwner().catch(unavailable),
      runningServer: () => runningServer().catch(unavailable),
      wasRefused: () => this.#refusal('offset').exists(),
      seenHere: () => [...this.#servers],
      log: async () => {
        const state = await source.inspect(this.#request).catch(unavailable);
        if (state instanceof Error) return { isOwned: false, isUnrelated: false };
        return {
          isOwned: state.isOwned === true,
          isUnrelated: isOtherLog(state.identity, last?.identity ?? {}),
        };
      },
      nextOwner: () => saved && this.#watch(saved),
    };
  }

  formerReaders({ place, saved, isUnconfirmed }: FormerProgress): Readers {
    return {
      formerOwner: () =>
        isUnconfirmed && saved !== null ? { ...ownerOf(saved), isRecent: isRecent(saved) } : null,
      wasRefused: () => this.#refusal('former offset').exists(),
      isFormerBeingSaved: async () =>
        saved !== null && (await nextSave(() => place.load(), saved, this.#request.signal)) !== null,
    };
  }

  /** Never rejects: a copy may be read-only, and is then refused only while the offset is being saved. */
  async recordRefusal(refused: Refused): Promise<void> {
    await this.#refusal(refused)
      .store()
      .catch((error: unknown) => {
        this.#request.log.warn({ err: errorFields(error) }, 'Cannot record the refusal in the SQL store.');
      });
  }

  #refusal(refused: Refused): StoredRefusal {
    return new StoredRefusal(this.#config, this.#address ?? '', refused);
  }

  async #watch(saved: Offset): Promise<Owner | null> {
    const { name, offsets } = this.#config;
    const version = `${String(saved.epoch)} ${String(saved.revision)} ${saved.savedAt}`;
    if (version === this.#idle) return null;
    const next = await nextSave(() => offsets.load(name), saved, this.#request.signal);
    if (next === null) this.#idle = version;
    return next && ownerOf(next);
  }
}

function ownerOf({ identity }: OffsetSeed): Owner {
  const { ownerAddress: address, ownerServer: server } = recordsOf(identity);
  return { address, server };
}

function isRecent({ savedAt }: Offset): boolean {
  return Date.now() - Date.parse(savedAt) < RECENT;
}
