import { type Bookmark, type Finding, type IdListStore, type LogState } from '@strandline/core';
import {
  errorFields,
  isDiscarded,
  PipelineError,
  unlessStopped,
  type OperationsContext,
  type PipelineConfig,
} from '@strandline/delivery';
import {
  listsOf,
  RecordedLog,
  removeBacklog,
  requireTime,
  resolveTarget,
  saveBacklog,
  startOf,
  targetOf,
  timeWarningAt,
  type LogTarget,
} from '@strandline/recovery';
import {
  diagnoseBookmarks,
  lifetimeInHistory,
  lifetimeInLog,
  NOT_RETAINED,
  type Lifetime,
} from './bookmark-lifetime.js';
import {
  inspect,
  locate,
  tryCompare,
  reachOf,
  stamped,
  UNKNOWN,
  type LocatedPosition,
  type Reach,
} from './locate.js';

const NAME = /^[A-Za-z0-9._-]{1,100}$/;
/** These names would be read as a keyword or a time in a command that takes a log position. */
const RESERVED = /^(now|earliest|\d{4}-\d{2}-\d{2}T.*)$/;

/** A bookmark and the log behind it. It is `reachable` if the history or the log has everything that follows it. */
export type BookmarkView = Bookmark & Reach & Lifetime;

type BookmarkConfig = Pick<PipelineConfig, 'history' | 'partitioned' | 'deadLetters'>;

/**
 * Manages a pipeline's bookmarks from any process that has its definition, whether or not it is running.
 * Besides the errors listed for each method, it throws those of the offset store.
 */
export interface BookmarkClient {
  /**
   * Names a position in the log. `now` is the current end, so later commits follow the bookmark. With a history,
   * it also notes the events that are not handled yet, so that `keysChangedSince` includes their keys. Throws
   * `PIPELINE_BOOKMARK` if the name is taken or is not 1 to 100 letters, digits, dots, hyphens or
   * underscores, `PIPELINE_POSITION` for a position outside the log, and the source's errors.
   */
  create(name: string, at?: LogTarget | 'earliest' | 'now'): Promise<Bookmark>;
  /** Sorted by name. */
  list(): Promise<readonly BookmarkView[]>;
  show(name: string): Promise<BookmarkView | null>;
  /** Returns whether the bookmark existed. */
  delete(name: string): Promise<boolean>;
  /** How long bookmarks stay usable, for `strandline doctor`. */
  diagnose(): Promise<readonly Finding[]>;
}

export class BookmarkOperations implements BookmarkClient {
  readonly #context: OperationsContext;
  readonly #config: BookmarkConfig;

  constructor(context: OperationsContext, config: BookmarkConfig) {
    this.#config = config;
    this.#context = context;
  }

  async create(name: string, at: LogTarget | 'earliest' | 'now' = 'now'): Promise<Bookmark> {
    if (!NAME.test(name) || RESERVED.test(name)) throw badName(name);
    const { name: pipeline, offsets } = this.#context;
    await this.#context.identity.check();
    const point = withInstant(at);
    const { position, timeWarning, ...located } = await unlessStopped(this.#context, async () => {
      const state = await inspect(this.#context);
      return stamped(await this.#locate(point, state), state);
    });
    const identity = { ...located.identity, ...(timeWarning !== undefined && { timeWarning }) };
    const createdAt = new Date().toISOString();
    const bookmark = { name, position, identity, committedAt: null, createdAt };
    if ((await offsets.bookmarks.create(pipeline, bookmark)) === 'created') {
      await this.#saveBacklog(bookmark, point);
      return bookmark;
    }
    throw new PipelineError(
      'PIPELINE_BOOKMARK',
      `The pipeline ${pipeline} already has a bookmark named ${name}. Nothing was changed.`,
      'Choose another name, or delete the existing bookmark first.',
    );
  }

  /** A deploy must be able to create its bookmark while the SQL store is down. */
  async #saveBacklog(bookmark: Bookmark, at: LogTarget | 'earliest' | 'now'): Promise<void> {
    const { name, source, offsets, signal, log } = this.#context;
    const config = { name, source, offsets, deadLetters: this.#config.deadLetters };
    try {
      const lists = this.#lists();
      if (lists !== undefined) await saveBacklog(config, lists, bookmark, at, signal);
    } catch (error) {
      log.warn(
        { bookmark: bookmark.name, err: errorFields(error) },
        'The bookmark was created, but the unhandled events could not be noted. A rebuild since it goes by its time.',
      );
    }
  }

  /** Undefined if the pipeline cannot replay changed keys. */
  #lists(): IdListStore | undefined {
    const { history, deadLetters, partitioned } = this.#config;
    return partitioned === undefined
      ? listsOf({ source: this.#context.source, history, deadLetters })
      : undefined;
  }

  async list(): Promise<readonly BookmarkView[]> {
    return this.#viewsOf(await this.#context.offsets.bookmarks.list(this.#context.name));
  }

  async show(name: string): Promise<BookmarkView | null> {
    if (!NAME.test(name)) return null;
    const bookmark = await this.#context.offsets.bookmarks.get(this.#context.name, name);
    const [view = null] = await this.#viewsOf(bookmark === null ? [] : [bookmark]);
    return view;
  }

  /** Bookmarks are listed even if the log cannot be inspected. */
  async #viewsOf(bookmarks: readonly Bookmark[]): Promise<BookmarkView[]> {
    const state = bookmarks.length === 0 ? null : await inspect(this.#context).catch(() => null);
    if (state === null) return bookmarks.map((bookmark) => ({ ...bookmark, ...UNKNOWN }));
    const recorded = await this.#recorded(state).catch(() => null);
    const views: BookmarkView[] = [];
    for (const bookmark of bookmarks) views.push(await this.#viewOf(bookmark, state, recorded));
    return views;
  }

  async #viewOf(bookmark: Bookmark, state: LogState, recorded: RecordedLog | null): Promise<BookmarkView> {
    const target = targetOf(bookmark);
    const { position } = target;
    const reach = await this.#reachOf(target, state);
    const lifetime = recorded && (await lifetimeInHistory(target, recorded));
    if (lifetime !== null) return { ...bookmark, ...reach, ...lifetime, reachable: true };
    if (reach.reachable === null) return { ...bookmark, ...reach };
    if (!reach.reachable) return { ...bookmark, ...reach, ...NOT_RETAINED };
    const isAtHead = tryCompare(state, position, state.head) === 0;
    return { ...bookmark, ...reach, ...lifetimeInLog(isAtHead, state) };
  }

  /** The numbers of a position from another log can lie inside this one. */
  async #reachOf({ position, identity }: LocatedPosition, state: LogState): Promise<Reach> {
    const reach = reachOf(position, state);
    if (reach.reachable !== true) return reach;
    const { name: pipeline, source, signal, log } = this.#context;
    return isDiscarded(source, { pipeline, signal, log }, { identity, watermark: position }).then(
      (isGone) => (isGone ? { bytes: null, reachable: false } : reach),
      () => UNKNOWN,
    );
  }

  /** The history reaches further back than the log. Anything that it cannot judge is left to the log. */
  async #locate(at: LogTarget | 'earliest' | 'now', state: LogState): Promise<LocatedPosition> {
    const recorded = at === 'now' ? null : await this.#recorded(state);
    if (recorded === null || at === 'now') return locate(at, state, this.#context);
    const found = typeof at === 'string' ? at : await resolveTarget(at, this.#context);
    const start = startOf(found, state);
    if (typeof start === 'object' && 'time' in start && 'problem' in requireTime(start.time))
      return locate(at, state, this.#context);
    const { position, doubt } = await recorded.locate(start);
    const timeWarning = doubt ?? timeWarningAt(found, state);
    return state.compare(position, state.head) > 0
      ? locate(at, state, this.#context)
      : { position, identity: state.identity, timeWarning };
  }

  /** The history of a partitioned source is kept for each partition, and a bookmark spans them all. */
  #recorded(state: LogState): Promise<RecordedLog | null> {
    const { name, source, offsets, signal, log } = this.#context;
    const history = this.#config.partitioned === undefined ? this.#config.history : undefined;
    return RecordedLog.of(
      { name, source, offsets, history, deadLetters: this.#config.deadLetters },
      { pipeline: name, signal, log },
      state,
    );
  }

  async diagnose(): Promise<readonly Finding[]> {
    const { name, source, signal, log } = this.#context;
    const { history, partitioned } = this.#config;
    // The checks of the source and the offset store report why these cannot be read.
    const [state, bookmarks] = await Promise.all([
      inspect(this.#context).catch(() => null),
      this.list().catch(() => []),
    ]);
    const outbox =
      history && (await source.outbox({ pipeline: name, signal, log }).catch(() => 'unknown' as const));
    if (typeof outbox === 'object') await outbox?.close();
    return diagnoseBookmarks({
      history,
      bookmarks,
      logRetention: state?.retention,
      hasTable: outbox !== null && outbox !== undefined,
      isPartitioned: partitioned !== undefined,
    });
  }

  async delete(name: string): Promise<boolean> {
    await this.#context.identity.check();
    const { name: pipeline, offsets } = this.#context;
    if (!NAME.test(name) || !(await offsets.bookmarks.delete(pipeline, name))) return false;
    const lists = this.#lists();
    // A note that is left behind is never used, because it names the time at which its bookmark was created.
    if (lists !== undefined) await removeBacklog(lists, pipeline, name).catch(() => undefined);
    return true;
  }
}

/** Fixes a relative time. An invalid one is left for `locate` to refuse. */
function withInstant(at: LogTarget | 'earliest' | 'now'): LogTarget | 'earliest' | 'now' {
  const time = typeof at === 'object' && 'time' in at ? requireTime(at.time) : null;
  return time !== null && 'instant' in time ? { time: time.instant } : at;
}

function badName(name: string): Error {
  const problem = RESERVED.test(name)
    ? 'is reserved'
    : 'must be 1 to 100 letters, digits, dots, hyphens or underscores';
  return new PipelineError(
    'PIPELINE_BOOKMARK',
    `${JSON.stringify(name.slice(0, 200))} is not a valid bookmark name: it ${problem}.`,
    'Choose another name.',
  );
}
