import { StrandlineError, type Controls, type HeldKey, type Order } from '@strandline/core';
import type { Intervention, InterventionOptions } from '../session/interventions.js';
import { editControls, type Edit } from '../state/change-controls.js';
import { errorFields } from '../support/error-fields.js';
import { isSameKey } from '../support/short-key.js';
import { requireSession, type OperationsContext } from './context.js';
import { checkKey, orderOf, withHeld, withoutHeld, type OrderOptions } from './control-limits.js';

/** What became of an order. */
export interface Ordered {
  /** False when it was so before: then what was ordered first stays. */
  readonly changed: boolean;
  /** Whether this process works on the pipeline, and obeys already; elsewhere the owner does within about a second. */
  readonly here: boolean;
}

/**
 * What an operator can do to a pipeline while it runs. Holds and the pause are kept in the SQL store, or without one in the offset store: they can be
 * ordered from any process that has the pipeline's definition, and outlast restarts and take-overs. Whoever takes the
 * pipeline knows them before it calls a handler. `retry`, `park` and `skip` are about live events, and work in the
 * process that has them. A handler that runs is never interrupted.
 *
 * Errors: those of the stores, `PIPELINE_IDENTITY`, `PIPELINE_CONTROL` for what is too long or too much, `PIPELINE_CONTROLS_MOVED`.
 */
export interface ControlDesk {
  /** What is ordered, as it is stored. */
  controls(): Promise<Controls>;
  /** No handler starts any more, live or of letters; the log is read only as far as the window takes. */
  pause(options?: OrderOptions): Promise<Ordered & { readonly paused: Order }>;
  /** Tells who had paused it; null when nobody had. */
  resume(): Promise<Ordered & { readonly was: Order | null }>;
  /**
   * The key's events wait, in order, and its letters too, until somebody releases it; other keys go on. It need not have
   * any yet. Its live events have places in the window and hold the log meanwhile: park the key to free these.
   */
  hold(key: string, options?: OrderOptions): Promise<Ordered & { readonly held: HeldKey }>;
  /** The key goes on where it stands. Tells who had held it; null when nobody had. */
  release(key: string): Promise<Ordered & { readonly was: HeldKey | null }>;
  /**
   * The head of a key in backoff is tried at once; that of a halted key is tried anew with all its attempts, so no
   * restart is needed. Throws `PIPELINE_KEY_UNKNOWN`, `PIPELINE_KEY_STATE` when there is nothing to retry, and
   * `PIPELINE_NOT_OWNER`.
   */
  retry(key: string, options?: Pick<InterventionOptions, 'position'>): Promise<Intervention>;
  /**
   * The head, and all that follows of the key, goes to the dead-letter table, in order, and waits there for somebody;
   * whatever the key does, as long as its handler does not run: that is waited for. Throws what `retry` throws,
   * `PIPELINE_KEY_BUSY`, `PIPELINE_NO_LETTERS` and `PIPELINE_LETTERS_FULL`.
   */
  park(key: string, options?: InterventionOptions): Promise<Intervention>;
  /** The head alone goes to the dead-letter table, and the key goes on. Throws what `park` throws. */
  skip(key: string, options?: InterventionOptions): Promise<Intervention>;
}

export class ControlOperations implements ControlDesk {
  readonly #context: OperationsContext;

  constructor(context: OperationsContext) {
    this.#context = context;
  }

  async controls(): Promise<Controls> {
    const { name, offsets } = this.#context;
    return offsets.controls.load(name);
  }

  async pause(options: OrderOptions = {}): Promise<Ordered & { readonly paused: Order }> {
    const order = orderOf(options);
    const { name, identity, sqlControls, log } = this.#context;
    await identity.check('stop');
    try {
      return await this.#pause(order);
    } catch (error) {
      if (sqlControls === null || !(error instanceof StrandlineError) || error.code !== 'LETTERS_UNAVAILABLE')
        throw error;
      const before = await sqlControls.pauseInOffsetStore(name, order);
      log.warn(
        { err: errorFields(error) },
        'Cannot reach the SQL store; the pause is in the offset store, without name and note.',
      );
      return { paused: before ?? order, changed: before === null, here: false };
    }
  }

  async #pause(order: Order): Promise<Ordered & { readonly paused: Order }> {
    let paused = order;
    const { changed, here } = await this.#change((read) => {
      paused = read.paused ?? order;
      return read.paused === null ? { paused: order, held: read.held } : null;
    });
    return { paused, changed, here };
  }

  async resume(): Promise<Ordered & { readonly was: Order | null }> {
    await this.#context.identity.check();
    let was: Order | null = null;
    const { changed, here } = await this.#change(({ paused, held }) => {
      was = paused;
      return paused === null ? null : { paused: null, held };
    });
    return { was, changed, here };
  }

  async hold(key: string, options: OrderOptions = {}): Promise<Ordered & { readonly held: HeldKey }> {
    checkKey(key);
    const order = { key, ...orderOf(options) };
    await this.#context.identity.check('stop');
    let held: HeldKey = order;
    const { changed, here } = await this.#change((read) => {
      const known = read.held.find((one) => isSameKey(one.key, key));
      held = known ?? order;
      return known === undefined ? withHeld(read, order) : null;
    });
    return { held, changed, here };
  }

  async release(key: string): Promise<Ordered & { readonly was: HeldKey | null }> {
    await this.#context.identity.check();
    let was: HeldKey | null = null;
    const { changed, here } = await this.#change((read) => {
      was = read.held.find((one) => isSameKey(one.key, key)) ?? null;
      return was === null ? null : withoutHeld(read, was.key);
    });
    return { was, changed, here };
  }

  async retry(key: string, options: Pick<InterventionOptions, 'position'> = {}): Promise<Intervention> {
    return (await requireSession(this.#context, key)).interventions.retry(key, options);
  }

  async park(key: string, options: InterventionOptions = {}): Promise<Intervention> {
    return (await requireSession(this.#context, key)).interventions.giveUp(key, 'park', options);
  }

  async skip(key: string, options: InterventionOptions = {}): Promise<Intervention> {
    return (await requireSession(this.#context, key)).interventions.giveUp(key, 'skip', options);
  }

  async #change(edit: Edit): Promise<Ordered> {
    const { name, offsets, runner, sqlControls } = this.#context;
    const sessions = runner.sessions();
    const outcome = { changed: false, here: sessions.length > 0 };
    await editControls(offsets.controls, name, sessions, (read) => {
      const by = edit(read);
      outcome.changed = by !== null;
      return by;
    });
    // An earlier attempt may have reached the SQL store, but not the copy that older processes read.
    if (!outcome.changed) await sqlControls?.sync(name);
    return outcome;
  }
}
