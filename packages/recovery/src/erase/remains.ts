import { advise, joined, strandline, StrandlineError, type InstanceReport } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import {
  isOfReplay,
  loadFormer,
  NAMED_HANDLERS,
  problemOf,
  releaseCommand,
  splitHolds,
  UNKNOWN_KEY,
} from '@strandline/delivery';
import { erasedRecords } from '../history/erasure-marks.js';
import { TABLE_PREFIX } from '../history/erasures.js';
import { entriesOfKeys } from '../history/stretches.js';
import { Ledger } from '../ledger/ledger.js';
import {
  BACKLOG,
  BASELINE,
  KEY_PLAN,
  LATE,
  LINE_DRAFT,
  REBUILT,
  REPAIR,
  REPAIR_MARKS,
} from '../ledger/records.js';
import { finishOrAbandon, idFor } from '../prune/history-guard.js';
import type { EraseContext } from './context.js';
import { lettersOf, type Listing } from './listing.js';
import { whenRecorded } from './obstacles.js';
import { mayRead } from './readers.js';
import type { GivenKeys } from './rebuilds.js';
import { remainder, some, type Remainder } from './report.js';
import { StoredKeys } from './stored-keys.js';

/*
 * The last step of an erasure looks for the keys in everything that the pipelines store, and does not rely on what the
 * earlier steps have meant to delete. It removes only what is dead anyway. A hold or another key's dead letter is not in
 * the plan, so it is named and left alone.
 */

/** Milliseconds for a running owner to notice that a key has no dead letters left, and to report that. */
const PATIENCE = 6_000;
const POLL_INTERVAL = 100;

/** These lists can be as long as the table, and have only ids and checksums. */
const WITHOUT_KEYS = [BASELINE, LATE, LINE_DRAFT, REPAIR, REPAIR_MARKS];
/** An item of any other list may be an id that equals a key by chance. */
const OF_KEYS = [BACKLOG, KEY_PLAN, REBUILT];

interface Search extends EraseContext {
  readonly pipeline: string;
  readonly stored: StoredKeys;
}

/**
 * Names everything in the pipelines' stores that still has a key, and the events that came after the plan.
 *
 * @param left the ids whose rows remain, which is reported already
 */
export async function findRemains(
  context: EraseContext,
  listing: Listing,
  all: readonly GivenKeys[],
  left: ReadonlySet<string>,
): Promise<Remainder[]> {
  const keys = new Set(listing.keys.keys());
  const remains = [...(await inLog(context, keys)), ...inIds(listing)];
  for (const given of all) {
    const own = new Set([...keys].filter((key) => given.keys.has(key)));
    const search = { ...context, pipeline: given.reader.pipeline, stored: new StoredKeys(keys, own) };
    remains.push(
      ...(await inHistory(search, given, own, left)),
      ...(await inOtherHistory(search, given, listing)),
      ...(await inDeadLetters(search, own)),
      ...(await inControls(search)),
      ...(await inLists(search)),
      ...(await inOffsets(search)),
      ...(await inReports(search, [...given.keys.keys()])),
    );
  }
  return [...remains, ...(await inReplays(context, keys)), ...(await inOtherStores(context, listing))];
}

/** Waits until the histories have any later event of the keys, or names the one that they lack. */
async function inLog(context: EraseContext, keys: ReadonlySet<string>): Promise<Remainder[]> {
  try {
    await whenRecorded(context, keys);
    return [];
  } catch (error) {
    if (!(error instanceof StrandlineError) || error.code !== 'PIPELINE_ERASE') throw error;
    return [remainder(null, `The keys may have events that came after the plan. ${problemOf(error)}`, error)];
  }
}

function inIds({ keys, ids }: Listing): Remainder[] {
  const stored = new StoredKeys(keys.keys(), []);
  if (![...ids].some((id) => stored.isIn(id.replace(TABLE_PREFIX, '')))) return [];
  const problem = "The events' ids contain their key, and the record of an erasure keeps the ids for good.";
  return [remainder(null, problem, 'Give later events ids that reveal nothing.')];
}

async function inHistory(
  { store, pipeline }: Search,
  { reader }: GivenKeys,
  keys: ReadonlySet<string>,
  left: ReadonlySet<string>,
): Promise<Remainder[]> {
  const [later, former, kept] = [new Set<string>(), new Set<string>(), new Set<string>()];
  for await (const page of entriesOfKeys(store, pipeline, [...keys])) {
    const erased = await erasedRecords(store, pipeline, page);
    for (const entry of page) {
      if (erased.has(entry)) {
        if (!left.has(reader.ownIdOf(entry.id))) kept.add(entry.id);
      } else if (entry.transaction.commitTime > reader.keysChangedAt) later.add(entry.id);
      else if (new StoredKeys([entry.key], []).isIn(entry.key)) former.add(entry.id);
    }
  }
  const expire = 'Wait until these entries have expired.';
  return [
    ...named(
      pipeline,
      [...later],
      'The keys have events that were not in the plan, and are not erased',
      'Erase the keys again.',
    ),
    ...named(
      pipeline,
      [...former],
      'The history has the keys from a former key mapping, for the events',
      expire,
    ),
    ...named(pipeline, [...kept], 'The history could not remove the keys of the events', expire),
  ];
}

/**
 * A pipeline whose keys may differ is erased by ids, and the erasing pipeline may have forgotten some. An entry with the same key
 * text may then be one of those events.
 */
async function inOtherHistory(
  { config, store, pipeline }: Search,
  { reader, unknown }: GivenKeys,
  { pruned }: Listing,
): Promise<Remainder[]> {
  const found: string[] = [];
  for await (const page of entriesOfKeys(store, pipeline, [...unknown.intersection(pruned)])) {
    const ids = page.map(({ id }) => reader.ownIdOf(id));
    const known = await store.lookUp(config.name, ids);
    found.push(...ids.filter((id) => !known.has(id)));
  }
  const problem =
    'Its history has the same keys, perhaps with another meaning, for events that the erasing pipeline has forgotten';
  return named(pipeline, found, problem, 'If they are the same keys, erase them with that pipeline too.');
}

async function inDeadLetters(search: Search, keys: ReadonlySet<string>): Promise<Remainder[]> {
  const { pipeline, stored } = search;
  const [found, keyless]: [string[], string[]] = [[], []];
  for await (const [{ id, failure }, key] of lettersOf(search, pipeline, keys)) {
    if (stored.areIn({ key, failure })) found.push(id);
    else if (key === UNKNOWN_KEY) keyless.push(id);
  }
  const remedy = advise`Look at them with ${strandline('dead-letters', 'list')}. The running pipeline deletes each once it is handled or discarded.`;
  const correct = advise`Correct their rows and run ${strandline('retry-all')}, or delete the rows and discard them. Once the pipeline has done that, erase the keys again.`;
  return [
    ...named(pipeline, found, 'Dead letters of other events have a key, or quote it in an error', remedy),
    ...named(pipeline, keyless, 'Dead letters without a key may be events of these keys', correct),
  ];
}

async function inControls({
  config: { offsets, offsetStore },
  pipeline,
  stored,
}: Search): Promise<Remainder[]> {
  const [entries, remains] = [new Set<string>(), [] as Remainder[]];
  for (const name of [pipeline, pipeline + NAMED_HANDLERS]) {
    const { paused, held } = await offsets.controls.load(name);
    for (const entry of held) {
      const { operators, replays, halfRebuilt } = splitHolds([entry]);
      const keys = [...operators, ...replays, ...halfRebuilt].map(({ key }) => key);
      if (stored.areIn(keys, true) || stored.areIn([entry.by, entry.note])) entries.add(entry.key);
    }
    if (stored.areIn(paused))
      remains.push(remainder(pipeline, 'The note of its pause has a key.', 'Resume the pipeline.'));
    if (entries.size === 0 && stored.areIn((await loadFormer(offsetStore, name)).held))
      remains.push(
        remainder(
          pipeline,
          'Its offset store has a key in a hold of 0.7.0.',
          'Stop the processes of that release, and start this one.',
        ),
      );
  }
  if (entries.size === 0) return remains;
  const commands = joined([...entries].slice(0, 5).map(releaseCommand), ' and ');
  const problem = `Holds, or marks of half-rebuilt keys, have a key: ${String(entries.size)}.`;
  return [
    ...remains,
    remainder(
      pipeline,
      problem,
      advise`${strandline('keys', 'list')} shows them. Once they are not needed, run ${commands}.`,
    ),
  ];
}

async function inLists({ lists, pipeline, stored }: Search): Promise<Remainder[]> {
  const remains: Remainder[] = [];
  const isOf = (kinds: readonly { readonly name: string }[], name: string): boolean =>
    kinds.some((kind) => name.startsWith(kind.name));
  const ledger = await Ledger.read(lists, pipeline);
  const found = await ledger.search(
    (note) => stored.areIn(note),
    (name) => (isOf(WITHOUT_KEYS, name) ? null : (page) => stored.areIn(page, isOf(OF_KEYS, name))),
  );
  for (const name of found) {
    const replay = name.startsWith(KEY_PLAN.name) ? name.slice(KEY_PLAN.name.length) : null;
    remains.push(
      replay === null
        ? remainder(
            pipeline,
            `Its record "${name}" has a key.`,
            'Delete the bookmark if this is the backlog of one. Otherwise let the pipeline run until it has settled its dead letters.',
          )
        : remainder(
            pipeline,
            `The plan of the unfinished run ${replay} has a key.`,
            finishOrAbandon([replay]),
          ),
    );
  }
  return remains;
}

async function inOffsets({ config: { offsets }, pipeline, stored }: Search): Promise<Remainder[]> {
  // A finished replay leaves its range as the replaced offset, and older releases put the key itself in that.
  const usual = `${pipeline}-replay`;
  if (stored.areIn((await offsets.replaced(usual))?.offset?.identity))
    await offsets.replace(usual, null, null);
  const bookmarks = (await offsets.bookmarks.list(pipeline)).filter(({ name }) => stored.isIn(name));
  return bookmarks.map(({ name }) =>
    remainder(
      pipeline,
      'The name of a bookmark has a key.',
      advise`Run ${strandline('bookmark', 'delete', name)}.`,
    ),
  );
}

async function inReplays({ config }: EraseContext, keys: ReadonlySet<string>): Promise<Remainder[]> {
  const stored = new StoredKeys(keys, keys);
  return (await config.offsets.list())
    .filter(({ offset: { identity } }) => isOfReplay(identity) && stored.areIn(identity['replay']))
    .map(({ pipeline: name }) =>
      remainder(null, `The offset of the unfinished replay ${name} has a key.`, finishOrAbandon([name])),
    );
}

/** A key that has lost its dead letters stays stored, and in the owner's report, until the owner has unparked it. */
async function inReports(search: Search, keys: readonly string[]): Promise<Remainder[]> {
  const { config, letters, pipeline, stored, signal } = search;
  await config.deadLetters?.state?.().instances.sweep?.(pipeline);
  for (const giveUpAt = performance.now() + PATIENCE; ;) {
    signal.throwIfAborted();
    const reports = await config.offsets.instances.list(pipeline);
    const isRunning = ({ state }: InstanceReport): boolean => state !== 'failed';
    const parked = (await letters.emptyKeys?.(pipeline, keys, !reports.some(isRunning))) ?? [];
    const found = reports.filter(({ details }) => stored.areIn(details));
    if ((parked.length === 0 && !found.some(isRunning)) || performance.now() > giveUpAt)
      return [
        ...named(
          pipeline,
          found.map(({ host, pid }) => `${host}:${String(pid)}`),
          'A key is in the status reports of the processes',
          'Restart them. The report of one that has failed expires within a minute.',
        ),
        ...(parked.length === 0
          ? []
          : [
              remainder(
                pipeline,
                'Its list of parked keys still has a key.',
                'Let the pipeline run and deliver events, or stop it.',
              ),
            ]),
      ];
    await pause(POLL_INTERVAL, signal);
  }
}

/** A pipeline of the config that shares neither store reads the outbox too, and only its own erasure reaches its records. */
async function inOtherStores(context: EraseContext, { readers, ids, rows }: Listing): Promise<Remainder[]> {
  const remains: Remainder[] = [];
  const ownIdentity = readers.at(-1)?.offset.identity ?? {};
  for (const { name, offsets, history, source } of context.projections.map(({ config }) => config)) {
    if (source.given.outbox === undefined || readers.some(({ pipeline }) => pipeline === name)) continue;
    const unchecked = (why: string): Remainder =>
      remainder(
        name,
        `It keeps its records in other stores, ${why}.`,
        'Erase the events with that pipeline too, by the keys that it gave them, and rebuild those.',
      );
    try {
      const offset = await offsets.load(name);
      if (offset === null) continue;
      if (!(await mayRead(context, { pipeline: name, offset, identity: offset.identity }, ownIdentity)))
        continue;
      const theirs = new Map([...ids].map((id) => [idFor(offset.identity, ownIdentity, id), id]));
      const recorded = await history?.store.lookUp(name, [...theirs.keys()]);
      const marked = new Set((await history?.store.erased(name, [...theirs.keys()]))?.map(({ id }) => id));
      if ([...theirs].some(([id, own]) => !marked.has(id) && (rows.has(own) || recorded?.has(id) !== false)))
        remains.push(unchecked('where the events are not erased'));
    } catch (error) {
      if (!(error instanceof StrandlineError)) throw error;
      remains.push(unchecked(`which cannot be read (${String(error.code)})`));
    }
  }
  return remains;
}

function named(
  pipeline: string,
  names: readonly string[],
  problem: string,
  remedy: Parameters<typeof remainder>[2],
): Remainder[] {
  return names.length === 0 ? [] : [remainder(pipeline, `${problem}: ${some(names)}.`, remedy)];
}
