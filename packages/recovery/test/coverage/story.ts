import type { Offset, OutboxEvent, SourceStream } from '@strandline/core';
import { completeHistory, completeSource } from '@strandline/delivery';
import { memoryOffsets } from '@strandline/stores/local';
import { expect, onTestFinished, vi } from 'vitest';
import { MemorySqlStore } from '../../../../test/kit/src/memory-sql-store.js';
import type { PipelineConfig } from '../../../delivery/src/config/config.js';
import { Background } from '../../../delivery/src/session/background.js';
import { repairPosition } from '../../../delivery/src/support/position.js';
import { SILENT_LOG } from '../../../delivery/src/telemetry/logger.js';
import { compare, event, position } from '../../../delivery/test/helpers/fixtures.js';
import { IDENTITY } from '../../../delivery/test/helpers/scripted-log.js';
import { TableSource } from '../../../delivery/test/helpers/table-source.js';
import { entryOf } from '../../src/history/entries.js';
import { Expiry } from '../../src/history/expiry.js';
import { LogWriter } from '../../src/history/log-writer.js';
import { HistoryNotes, listsOf, type Doubt } from '../../src/history/notes.js';
import { openHistory, type OpenedHistory } from '../../src/history/open-history.js';
import { TableWriter } from '../../src/history/table-writer.js';
import { Timeline, type TimelineRequest } from '../../src/history/timeline.js';
import { Baseline } from '../../src/repair/baseline.js';

/** One thing that happens to a pipeline. A story is a list of them, and a second passes after each. */
export type Act = (stage: Stage) => unknown;

export const [PLAN, OTHER_PLAN] = ['aaaaaaaaaaaaaaaa', 'bbbbbbbbbbbbbbbb'];
export const DELETED: Doubt = { code: 'deleted-rows', problem: 'Rows were deleted.' };

const RETENTION = 3_600_000;

/** An outbox, its log and the stores, in memory. The event `n` has the id `n` and the position `pn`. */
export class Stage {
  readonly source = new TableSource();
  readonly store = new MemorySqlStore(() => Date.now()).store({ state: false });
  readonly config = {
    name: 'shop',
    source: completeSource(this.source),
    offsets: memoryOffsets(),
    deadLetters: { ...this.store, checkpoints: undefined },
    history: {
      store: completeHistory(this.store.history?.('required') ?? expect.fail('no history')),
      retention: RETENTION,
      payloads: false,
    },
  } as unknown as PipelineConfig & Pick<TimelineRequest, 'history'>;
  owner: OpenedHistory | null = null;

  async offset(): Promise<Offset> {
    const offset = await this.config.offsets.load('shop');
    if (offset === null) throw new Error('The story must begin with a start.');
    return offset;
  }

  async timeline(): Promise<Timeline> {
    const opening = { pipeline: 'shop', signal: new AbortController().signal, log: SILENT_LOG };
    return Timeline.read({ ...this.config, opening }, await this.source.inspect());
  }

  notes(): Promise<HistoryNotes> {
    return HistoryNotes.read(listsOf(this.config), 'shop');
  }

  async claim(): Promise<SourceStream> {
    const seed = { identity: IDENTITY, watermark: position(this.source.head) };
    const offset = await this.config.offsets.claim('shop', seed);
    return { offset, identity: IDENTITY, compare } as unknown as SourceStream;
  }

  async commitOffset(watermark: string): Promise<void> {
    const saved = await this.offset();
    await this.config.offsets.commit('shop', { ...saved, watermark, revision: saved.revision + 1 });
  }

  async placeOffset(watermark: string): Promise<void> {
    await this.config.offsets.replace('shop', await this.offset(), {
      identity: IDENTITY,
      watermark,
      completed: [],
    });
  }
}

export async function tell(story: readonly Act[]): Promise<Stage> {
  vi.useFakeTimers({ toFake: ['Date'], now: Date.parse('2026-01-01T00:00:00Z') });
  onTestFinished(() => void vi.useRealTimers());
  const stage = new Stage();
  for (const act of story) {
    await act(stage);
    vi.setSystemTime(Date.now() + 1_000);
  }
  return stage;
}

/** The application commits one event for each character, which is its key. */
export const commits =
  (keys: string): Act =>
  ({ source }) => {
    source.commit(Array.from(keys, (key, index) => event(key, source.head + index + 1)));
  };

export const deletesRow =
  (id: number): Act =>
  ({ source: { table } }) =>
    table.splice(
      table.findIndex((row) => row.id === String(id)),
      1,
    );

export const updatesRow =
  (id: number): Act =>
  ({ source: { table } }) => {
    const index = table.findIndex((row) => row.id === String(id));
    table[index] = { ...table[index], payloadText: '"changed"' } as OutboxEvent;
  };

/** The server no longer has the log up to this event. */
export const logIsGoneThrough =
  (n: number): Act =>
  ({ source }) =>
    (source.earliest = n);

/** An owner claims the offset and the history, and records the rows that predate the history if that is due. */
export const starts: Act = async (stage) => {
  const { config } = stage;
  const stream = await stage.claim();
  stage.owner = await openHistory(config, stream, {
    marks: [],
    relationTo: () => Promise.resolve({ kind: 'same' }),
  });
  const lists = listsOf(config);
  if (stage.owner === null || lists === undefined) throw new Error('The stage has no history.');
  const baseline = new Baseline({ pipeline: 'shop', config, lists, log: SILENT_LOG });
  await baseline.start(stream.offset, stage.owner.continues, new Background());
};

/** The owner delivers and records the log up to its end. */
export const catchesUp: Act = async (stage) => {
  const { watermark } = await stage.offset();
  const unread = stage.source.events.filter((one) => compare(one.position, watermark) > 0);
  const [writer, end] = [stage.owner?.writer, position(stage.source.head)];
  if (!(writer instanceof LogWriter)) throw new Error('The owner is not in the log.');
  await writer.write(
    unread.map((one) => entryOf(one, false)),
    end,
  );
  await stage.commitOffset(end);
};

/** An owner whose config has no `history` delivers the log up to its end. */
export const runsWithoutHistory =
  (keys: string): Act =>
  async (stage) => {
    await stage.claim();
    await commits(keys)(stage);
    await stage.commitOffset(position(stage.source.head));
  };

export const operatorMovesOffsetTo =
  (n: number): Act =>
  (stage) =>
    stage.placeOffset(position(n));

/** A repair notes the gap after the offset, and moves the offset to its plan. The log continues at its end. */
export const plansRepair =
  (plan = PLAN, doubts: readonly Doubt[] = []): Act =>
  async (stage) => {
    await (await stage.notes()).setGap(plan, { state: 'compared', plan, doubts });
    await stage.placeOffset(repairPosition({ plan, row: 0, log: position(stage.source.head) }));
  };

/** A repair notes its result for the gap before a span. A null plan says that no row was missing. */
export const repairNotes =
  (span: number, plan: string | null): Act =>
  async (stage) =>
    (await stage.notes()).setGap(String(span), { state: 'compared', plan, doubts: [] });

/** The owner delivers and records these rows, which are all of its plan, and is then in the log. */
export const deliversPlan =
  (ids: readonly number[], plan = PLAN): Act =>
  async (stage) => {
    const { owner, source } = stage;
    const log = position(source.head);
    if (!(owner?.writer instanceof TableWriter)) throw new Error('The owner is not in a repair.');
    const rows = source.table.filter(({ id }) => ids.includes(Number(id)));
    await owner.writer.write(
      rows.map((row, index) =>
        entryOf({ ...row, position: repairPosition({ plan, row: index + 1, log }) }, false),
      ),
    );
    await owner.writer.finish(log);
    const writer = new LogWriter(owner.owned, log, compare);
    await writer.saveEnd();
    stage.owner = { ...owner, writer };
    await stage.commitOffset(log);
  };

export const operatorAccepts =
  (gap: string): Act =>
  async (stage) =>
    (await stage.notes()).setGap(gap, { isAccepted: true });

/** A restore of the SQL store takes a gap's note, or version 0.2.0 never wrote it. */
export const noteIsLost =
  (gap: string): Act =>
  ({ store }) =>
    store.idLists?.().remove('shop', `gap:${gap}`);

/** The retention passes, and the owner deletes all entries that it has recorded so far. */
export const historyExpires: Act = async ({ config, owner, source }) => {
  if (owner === null) throw new Error('Only an owner expires entries.');
  vi.setSystemTime(Date.now() + 2 * RETENTION);
  const stopping = new AbortController();
  const store = Object.assign(owner.owned.store, {
    // The last step of a round
    compact: () => {
      stopping.abort();
      return Promise.resolve(false);
    },
  });
  const offset: Partial<Offset> = { identity: IDENTITY, watermark: position(source.head) };
  const stream = source.stream(offset as Offset);
  await new Expiry({ config, stream, log: SILENT_LOG }, owner.owned, stopping.signal).run();
  if ((await store.expired('shop')) !== null) throw new Error('The history has not expired.');
  await owner.owned.reload();
};

/** The events 1 and 2 are delivered. */
export const RUNS: readonly Act[] = [starts, commits('ab'), catchesUp];

/** Then an operator moves the offset past 3 and 4, and the pipeline delivers 5. Its second span follows that gap. */
export const SKIPS: readonly Act[] = [
  ...RUNS,
  commits('ab'),
  operatorMovesOffsetTo(4),
  starts,
  commits('a'),
  catchesUp,
];

/** Or the log of 3 and 4 is lost. */
export const LOSES_LOG: readonly Act[] = [...RUNS, commits('ab'), logIsGoneThrough(4)];
