import type {
  DiscardedEvent,
  EntryPlace,
  ErasureMark,
  EventStory,
  HistoryEntry,
  HistoryFence,
  HistoryHold,
  HistoryRead,
  HistorySegment,
  HistorySettings,
  HistoryState,
  HistoryStore,
  HistoryWrite,
  IdChecksum,
  RecordedId,
  RecordedOutcomes,
  RememberedId,
} from '@strandline/core';
import { readAhead } from '@strandline/core/timing';
import { chunksOf } from '../database/chunks.js';
import type { SqlSession } from '../database/dialect.js';
import { LettersError } from '../database/errors.js';
import type { GroupAccess } from '../database/group-access.js';
import { hashOf, toStored } from '../database/text.js';
import { append } from './append.js';
import { convertSegment } from './convert.js';
import { discardedAmong, markDiscarded, unmark } from './discarded.js';
import { erasedAmong, isShared, markErased, removeContent, replaceKeys, sharedScope } from './erased.js';
import { expire, expiredSegment } from './expiry.js';
import { holdersOf, saveHold } from './holds.js';
import { IdMarks, idsOf } from './id-marks.js';
import { lookUp, newestOfKeys, readSpan } from './read.js';
import { RememberedIds } from './remembered-ids.js';
import { rowsOf, type EntryRow } from './rows.js';
import { OWNERS, VERSIONS } from './schema.js';
import { Scope } from './scope.js';
import { nextSegment } from './segments.js';
import { readState, saveSpan } from './spans.js';
import {
  addStories,
  eraseStories,
  idsQuoting,
  outcomesOf,
  removeMessages,
  sweepStories,
} from './story-rows.js';

/** The history tables. Each change is one transaction that first locks the owner's row; reads are single statements. */
export class SqlHistory implements HistoryStore {
  readonly maxReadKeys = 10_000;
  readonly #writer: GroupAccess;
  readonly #reader: GroupAccess;
  readonly #statements: SqlSession;
  /** The server on which each pipeline was last claimed. */
  readonly #claimedOn = new Map<string, string>();
  /** Where the sweep of each pipeline's stories continues. */
  readonly #sweptTo = new Map<string, string | null>();
  #hasTables = false;

  /** Two queues, so that a long replay does not delay the offset. */
  constructor(writer: GroupAccess, reader: GroupAccess) {
    this.#writer = writer;
    this.#reader = reader;
    this.#statements = {
      run: async (sql, values = []) => ({ rows: await reader.rows(sql, values), changed: 0 }),
    };
  }

  async claim(
    fence: HistoryFence,
    { retention, payloads }: HistorySettings,
  ): Promise<HistoryState | 'fenced'> {
    const { namespace } = this.#writer;
    await this.#writer.migrate({ apply: true });
    this.#hasTables = true;
    return this.#writer.run(async (session) => {
      const insert = namespace.dialect.insertNew(
        this.#writer.table(OWNERS),
        ['pipeline_hash', 'pipeline_name'],
        1,
      );
      await session.run(insert, [hashOf(fence.pipeline), toStored(fence.pipeline)]);
      const scope = await this.#lock(session, fence);
      if (scope === 'fenced') return scope;
      this.#claimedOn.set(fence.pipeline, scope.server);
      const claimed = { epoch: fence.epoch, retention, payloads };
      await session.run(`update ${scope.owners} set epoch = ?, retention = ?, payloads = ? where id = ?`, [
        fence.epoch,
        retention,
        Number(payloads),
        scope.pipeline,
      ]);
      return { ...(await readState(scope)), ...claimed };
    });
  }

  write(fence: HistoryFence, write: HistoryWrite): Promise<'stored' | 'changed' | 'fenced'> {
    return this.#writer.run(async (session) => {
      const scope = await this.#lock(session, fence);
      if (scope === 'fenced') return scope;
      // Another server may lack the inbox effects of these events, which a repair would then treat as delivered.
      if ((this.#claimedOn.get(fence.pipeline) ?? scope.server) !== scope.server) return 'fenced';
      if (scope.revision !== write.revision) return 'changed';
      for (const span of write.spans) await saveSpan(scope, span);
      if (write.append !== null) await append(scope, write.append);
      const pending = new IdMarks(scope, 'pending');
      await pending.remove(write.settled);
      await pending.add(write.pending);
      await addStories(scope, write.stories ?? []);
      await session.run(`update ${scope.owners} set revision = revision + 1 where id = ?`, [scope.pipeline]);
      return 'stored';
    });
  }

  async state(pipeline: string): Promise<HistoryState | null> {
    const scope = await this.#scope(pipeline);
    return scope && readState(scope);
  }

  async *read(pipeline: string, read: HistoryRead): AsyncGenerator<readonly HistoryEntry[]> {
    const scope = await this.#scope(pipeline);
    if (scope !== null) yield* readSpan(scope, read);
  }

  async newest(
    pipeline: string,
    key: string,
    limit: number,
    replacement = key,
  ): Promise<readonly HistoryEntry[]> {
    const scope = await this.#scope(pipeline);
    return scope === null ? [] : newestOfKeys(scope, [key, replacement], limit);
  }

  async lookUp(
    pipeline: string,
    ids: readonly string[],
    options?: { readonly entries: boolean },
  ): Promise<ReadonlyMap<string, RecordedId>> {
    const scope = await this.#scope(pipeline);
    return scope === null ? new Map() : lookUp(scope, ids, options?.entries === true);
  }

  async *settledIds(pipeline: string): AsyncGenerator<readonly string[]> {
    const scope = await this.#scope(pipeline);
    if (scope === null) return;
    const pending = new Set(await this.pendingIds(pipeline));
    const isSettled = (id: string): boolean => pending.size === 0 || !pending.has(id);
    for await (const rows of readAhead(allRows(scope))) {
      const ids: string[] = [];
      for (const row of rows) row.forEach(({ id }) => isSettled(id) && ids.push(id));
      yield ids;
    }
    // Read last, because expiry moves ids from the entries to the marks.
    for await (const page of new RememberedIds(scope).all()) yield idsOf(page).filter(isSettled);
  }

  async pendingIds(pipeline: string): Promise<readonly string[]> {
    const scope = await this.#scope(pipeline);
    const pages: string[][] = [];
    if (scope !== null)
      for await (const page of new IdMarks(scope, 'pending').pages()) pages.push(idsOf(page));
    return pages.flat();
  }

  async expired(pipeline: string): ReturnType<HistoryStore['expired']> {
    const scope = await this.#scope(pipeline);
    return scope && expiredSegment(scope);
  }

  expire(
    fence: HistoryFence,
    segment: HistorySegment,
    remember: readonly string[],
    open?: number,
  ): Promise<'stored' | 'fenced'> {
    return this.#change(fence, (scope) => expire(scope, segment, remember, open));
  }

  async hold(pipeline: string, hold: HistoryHold): Promise<void> {
    if ((await this.#scope(pipeline)) === null) return;
    await this.#reader.run(async (session) => {
      // The lock waits for a deletion that is under way, which would otherwise follow the hold.
      const scope = await Scope.of(session, this.#reader.namespace, pipeline, hold.lapsesAt > Date.now());
      if (scope !== null) await saveHold(scope, hold);
    });
  }

  async holders(pipeline: string): Promise<readonly string[]> {
    const scope = await this.#scope(pipeline);
    return scope === null ? [] : holdersOf(scope);
  }

  async remembered(pipeline: string, after: string | null, limit: number): Promise<readonly string[]> {
    const scope = await this.#scope(pipeline);
    return scope === null ? [] : new RememberedIds(scope).after(after, limit);
  }

  async *rememberedChecksums(pipeline: string): AsyncGenerator<readonly RememberedId[]> {
    const scope = await this.#scope(pipeline);
    if (scope !== null) yield* new RememberedIds(scope).all();
  }

  forget(fence: HistoryFence, ids: readonly string[]): Promise<'stored' | 'fenced'> {
    return this.#change(fence, async (scope) => {
      await new RememberedIds(scope).remove(ids);
      await unmark(scope, ids);
    });
  }

  compact(fence: HistoryFence): Promise<boolean> {
    return this.#writer.run(async (session) => {
      const scope = await this.#lock(session, fence);
      if (scope === 'fenced') return false;
      this.#sweptTo.set(fence.pipeline, await sweepStories(scope, this.#sweptTo.get(fence.pipeline) ?? null));
      if (scope.version < VERSIONS.converted) {
        if (await convertSegment(scope)) return true;
        await setVersion(scope, VERSIONS.converted);
      }
      return new RememberedIds(scope).pack();
    });
  }

  markDiscarded(fence: HistoryFence, events: readonly DiscardedEvent[]): Promise<'stored' | 'fenced'> {
    return this.#change(fence, (scope) => markDiscarded(scope, events));
  }

  async discarded<Event extends DiscardedEvent>(
    pipeline: string,
    events: readonly Event[],
  ): Promise<readonly Event[]> {
    const scope = await this.#scope(pipeline);
    return scope === null ? [] : discardedAmong(scope, events);
  }

  async hasDiscards(pipeline: string): Promise<boolean> {
    const scope = await this.#scope(pipeline);
    return scope !== null && !(await new IdMarks(scope, 'discarded').isEmpty());
  }

  async markErased(name: string, marks: readonly ErasureMark[]): Promise<void> {
    const { namespace } = this.#reader;
    await this.#reader.run(async (session) => {
      const scope = isShared(name)
        ? sharedScope(session, namespace)
        : await Scope.of(session, namespace, name, true);
      if (scope === null) return;
      await markErased(scope, name, marks);
      if (!isShared(name)) await eraseStories(scope, marks);
    });
  }

  async erased(name: string, ids: readonly string[]): Promise<readonly ErasureMark[]> {
    const scope = isShared(name)
      ? sharedScope(this.#statements, this.#reader.namespace)
      : await this.#scope(name);
    return scope === null ? [] : erasedAmong(scope, name, ids);
  }

  removeContent(pipeline: string, entries: readonly EntryPlace[]): Promise<void> {
    return this.#rewrite(pipeline, entries, removeContent);
  }

  replaceKeys(pipeline: string, entries: readonly (EntryPlace & { readonly key: string })[]): Promise<void> {
    return this.#rewrite(pipeline, entries, replaceKeys);
  }

  addStories(pipeline: string, notes: readonly EventStory[]): Promise<void> {
    return this.#rewrite(pipeline, notes, addStories);
  }

  async removeQuotes(pipeline: string, isQuoted: (message: string) => boolean): Promise<void> {
    const scope = await this.#scope(pipeline);
    if (scope !== null) await this.#rewrite(pipeline, await idsQuoting(scope, isQuoted), removeMessages);
  }

  async outcomes(pipeline: string, ids: readonly string[]): Promise<ReadonlyMap<string, RecordedOutcomes>> {
    const scope = await this.#scope(pipeline);
    return scope === null ? new Map() : outcomesOf(scope, ids);
  }

  async accept(pipeline: string, rows: readonly IdChecksum[]): Promise<void> {
    const checksums = new Map(rows.map(({ id, checksum }) => [id, [checksum]]));
    // Not fenced, because a proof holds under any owner.
    await this.#reader.run(async (session) => {
      const scope = await Scope.of(session, this.#reader.namespace, pipeline, true);
      if (scope === null) return;
      const marks = new IdMarks(scope, 'accepted');
      await marks.remove([...checksums.keys()]);
      await marks.add([...checksums.keys()], checksums);
    });
  }

  async accepted(pipeline: string, ids: readonly string[]): Promise<ReadonlyMap<string, number | null>> {
    const scope = await this.#scope(pipeline);
    const marks = scope === null ? [] : await new IdMarks(scope, 'accepted').among(ids);
    return new Map(marks.map(({ id, checksum }) => [id, checksum]));
  }

  /** A few entries at a time, because the owner's commits wait for the lock. */
  async #rewrite<Entry>(
    pipeline: string,
    entries: readonly Entry[],
    work: (scope: Scope, some: readonly Entry[]) => Promise<void>,
  ): Promise<void> {
    for (const some of chunksOf(entries))
      await this.#reader.run(async (session) => {
        const scope = await Scope.of(session, this.#reader.namespace, pipeline, true);
        if (scope !== null) await work(scope, some);
      });
  }

  #change(fence: HistoryFence, work: (scope: Scope) => Promise<void>): Promise<'stored' | 'fenced'> {
    return this.#writer.run(async (session) => {
      const scope = await this.#lock(session, fence);
      if (scope === 'fenced') return scope;
      await work(scope);
      return 'stored';
    });
  }

  /** Before the first start there are no tables, and a reader must not create them. */
  async #scope(pipeline: string): Promise<Scope | null> {
    this.#hasTables ||= (await this.#reader.migrate({ apply: false })).from !== null;
    return this.#hasTables ? Scope.of(this.#statements, this.#reader.namespace, pipeline, false) : null;
  }

  async #lock(session: SqlSession, { pipeline, epoch }: HistoryFence): Promise<Scope | 'fenced'> {
    const { namespace } = this.#writer;
    const scope = await Scope.of(session, namespace, pipeline, true);
    if (scope === null) {
      throw new LettersError(
        'LETTERS_SCHEMA',
        `The history of the pipeline ${JSON.stringify(pipeline)} at ${namespace.name} was deleted while it was in use.`,
        'Restart the pipeline. The history then begins at the saved offset.',
      );
    }
    if (scope.epoch > epoch) return 'fenced';
    // From here on the history has rows of the current format, which its version must say.
    if (scope.version < VERSIONS.converting) await setVersion(scope, VERSIONS.converting);
    return scope;
  }
}

async function setVersion({ session, owners, pipeline }: Scope, version: number): Promise<void> {
  await session.run(`update ${owners} set version = ? where id = ?`, [version, pipeline]);
}

async function* allRows(scope: Scope): AsyncGenerator<readonly EntryRow[]> {
  for (const { id: span } of (await readState(scope)).spans) {
    let segment = await nextSegment(scope, span, 0);
    for (; segment !== undefined; segment = await nextSegment(scope, span, segment.id))
      yield rowsOf(scope, segment, false);
  }
}
