import { inboxAccessOf, type IdListStore, type Loss, type Witness } from '@strandline/core';
import { loadProgress, savedWitnesses } from '@strandline/delivery';
import { listsOf } from '../../history/notes.js';
import { Ledger, PagedList } from '../../ledger/ledger.js';
import { WITNESSES } from '../../ledger/records.js';
import type { OpenReplayRequest } from '../reading/open-replay.js';
import type { ReplayRequest } from '../request/options.js';
import { storedMode } from '../request/range.js';
import { InboxDesk } from './inbox-desk.js';

/** No record has this digest. */
const NEVER = '0'.repeat(64);

/**
 * The witnesses that a replay or rebuild through the live handler leaves in the ledger. The owner requires them with its own.
 *
 * - `applied`: those of its effects, which the inbox's database may lose like any other.
 * - `lost`: one that can never be found, if the inbox lacked a witness when it began. Suppose that effects of the keys a and b are lost,
 *   and the witness is one of a. A replay of a alone brings it back, and the pipeline would go on without the effect of b. So this one
 *   stays until nothing is missing.
 *
 * An inbox behind a function of the user's cannot be asked beforehand. A rebuild of some keys therefore inherits the witnesses, and fails
 * at that inbox's first transaction if one is missing. Any other replay is refused by such an inbox, or rebuilds all keys.
 */
export class ReplayWitnesses {
  /** Those that the replay's transactions must find. */
  inherited: readonly Witness[] = [];
  readonly #replay: OpenReplayRequest;
  readonly #lists: IdListStore;
  #losses: readonly Loss[] = [];

  /** Call it before any key is held, because the owner then reads the ledger. Null if there is nothing to leave. */
  static async begin(replay: OpenReplayRequest): Promise<ReplayWitnesses | null> {
    const { config, request } = replay;
    const lists = request.isLive && !request.dryRun ? listsOf(config) : undefined;
    if (lists === undefined) return null;
    const witnesses = new ReplayWitnesses(replay, lists);
    await witnesses.#keepStop();
    return witnesses;
  }

  private constructor(replay: OpenReplayRequest, lists: IdListStore) {
    this.#replay = replay;
    this.#lists = lists;
  }

  /** Stores the witnesses of one session. Those of a replay do not replace a rebuild's, whose loss has another remedy. */
  async save(own: readonly Witness[]): Promise<void> {
    const { config, request } = this.#replay;
    const isReplay = storedMode(request) === 'replay';
    const added = own
      .filter(({ home, kind }) => home !== '' && kind !== 'late')
      .map((one) => ({
        ...one,
        ...(!isReplay && { kind: 'rebuilt' as const }),
        // The older events of other keys may be from before the inbox.
        ...(!(isReplay && hasAllKeys(request)) && { since: one.at }),
      }));
    if (own.length === 0) return;
    const ledger = await Ledger.read(this.#lists, config.name);
    const isReplaced = ({ inbox, kind }: Witness): boolean =>
      (!isReplay && hasAllKeys(request)) ||
      (!(isReplay && kind === 'rebuilt') && added.some((one) => one.inbox === inbox));
    const kept = ledger.get(WITNESSES, 'applied')?.filter((one) => !isReplaced(one)) ?? [];
    await ledger.set(WITNESSES, [...kept, ...added], 'applied');
  }

  /**
   * Lets the pipeline go on if the replay has applied all that was lost. Call it at the end, before the keys are released.
   * @param lacksAny whether an event since this time is still missing
   */
  async endStop(lacksAny: (from: number) => Promise<boolean>): Promise<void> {
    const { config, request } = this.#replay;
    if (this.#losses.length === 0) return;
    if (request.mode === 'rebuild') {
      if (!hasAllKeys(request)) return;
    } else {
      if (this.#losses.some(({ witness }) => witness.kind === 'late')) return;
      const from = Math.min(...this.#losses.map((loss) => loss.from));
      if (!coversAll(request, from) && (await lacksAny(from))) return;
    }
    await new PagedList(this.#lists, config.name, WITNESSES, 'lost').remove();
  }

  async #keepStop(): Promise<void> {
    const { config, request } = this.#replay;
    const access = inboxAccessOf(request.userHandler ?? config.code.current?.handle);
    const isPartial = request.mode === 'rebuild' && !hasAllKeys(request);
    if (access === null && !isPartial) return;
    const progress = await loadProgress(config);
    if (progress.owner === null) return;
    const ledger = await Ledger.read(this.#lists, config.name);
    const all = [...savedWitnesses(progress).own, ...ledger.each(WITNESSES).flatMap(([, some]) => some)];
    const desk = access && new InboxDesk(this.#replay, access);
    await desk?.prepare();
    this.#losses = (await desk?.losses(all)) ?? [];
    if (isPartial && (await desk?.coverage()) !== 'all')
      this.inherited = all.filter(({ inbox }) => !this.#losses.some((loss) => loss.witness.inbox === inbox));
    const lost = this.#losses.map(({ witness }) => ({ ...witness, digest: NEVER }));
    if (lost.length > 0) await ledger.set(WITNESSES, lost, 'lost');
  }
}

function hasAllKeys({ keys, filter }: ReplayRequest): boolean {
  return (keys ?? filter.key ?? filter.type) === undefined;
}

/** As the replay does that `INBOX_EFFECTS_LOST` prints. */
function coversAll(request: ReplayRequest, time: number): boolean {
  const { from, to } = request;
  const isEarly = from === 'earliest' || ('time' in from && Date.parse(from.time) <= time);
  return isEarly && to === 'now' && hasAllKeys(request);
}
