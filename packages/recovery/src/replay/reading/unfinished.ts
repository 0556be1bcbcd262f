import { advise, givingUp, joined, question, type Logger, type Offset } from '@strandline/core';
import {
  NAMED_HANDLERS,
  partitionNumbers,
  PipelineError,
  replayHolds,
  storedAs,
  type PipelineConfig,
  type ReplayHold,
} from '@strandline/delivery';
import { z } from 'zod';
import { listsOf } from '../../history/notes.js';
import { unpin } from '../../history/pin.js';
import { PagedList } from '../../ledger/ledger.js';
import { KEY_FINDINGS, KEY_PLAN } from '../../ledger/records.js';
import { noteOf } from '../request/hold-note.js';
import { releaseOf } from '../report/advice.js';
import { commandLineOf, NAMED_KEYS, replayCommand, type CommandLine } from '../request/command.js';
import { isPartial, takesHolds, type ReplayRequest } from '../request/options.js';
import { isReplayOffset, savedRange, type ReplayRange } from '../request/range.js';

/*
 * A name has at most one unfinished run, which consists of a saved offset, perhaps a list of keys, and holds. A request with that
 * name continues the run if it has the same options. With `restart` it replaces the run, provided that it covers the held keys.
 * Any other request is refused, so that no run clears or repeats a key that only the other one has named.
 */

/** The most held keys that a message names. */
const LISTED = 5;

/** The holds of the run with this name, whichever handler it calls. */
export async function holdsOf(config: PipelineConfig, replay: string): Promise<ReplayHold[]> {
  return (await Promise.all(['', NAMED_HANDLERS].map((suffix) => holdsIn(config, suffix, replay)))).flat();
}

async function holdsIn(
  { name, offsets }: PipelineConfig,
  suffix: string,
  replay: string,
): Promise<ReplayHold[]> {
  return replayHolds(await offsets.controls.load(name + suffix)).filter((hold) => hold.replay === replay);
}

/** The range of the unfinished run with this name, in any partition. Throws `REPLAY_NAME` for the offset of a pipeline. */
export async function unfinishedRange(
  config: PipelineConfig,
  name: string,
  opening: { readonly signal: AbortSignal; readonly log: Logger },
): Promise<ReplayRange | null> {
  const count = await config.partitioned?.partitions({ pipeline: config.name, ...opening });
  for (const partition of count === undefined ? [undefined] : partitionNumbers(count)) {
    const saved = await config.offsets.load(storedAs({ name, partition }));
    if (saved !== null) return savedRange(saved, name);
  }
  return null;
}

/**
 * Returns the keys that the unfinished run still holds. Throws `REPLAY_UNFINISHED` unless the request takes all of them over.
 *
 * A new run releases the held keys that it does not cover. If the old one holds a and b, and the new one is only for a, then b
 * would be released half rebuilt. So would a key of a rebuild that a replay or another handler takes over: the owner
 * would even finish the old run with the new one's list of keys.
 *
 * @param covers is given undefined for a hold of all keys
 */
export async function keysLeftHeld(
  config: PipelineConfig,
  request: ReplayRequest,
  covers: (key: string | undefined) => boolean,
): Promise<Set<string>> {
  const { name, mode, former, handlerName, isLive } = request;
  const [live, named] = [await holdsIn(config, '', name), await holdsIn(config, NAMED_HANDLERS, name)];
  const [holds, foreign] = isLive ? [live, named] : [named, live];
  const isCovered = ({ key, entry }: ReplayHold): boolean => {
    const note = noteOf(entry);
    const wasRebuild = note?.strict === true && !isPartial({ ...note, filter: note });
    const canFinish = mode === 'rebuild' || former !== undefined || !wasRebuild;
    return takesHolds(request) && covers(key) && canFinish && (isLive || note?.handler === handlerName);
  };
  if (foreign.length === 0 && holds.every(isCovered)) return new Set(holds.flatMap(({ key }) => key ?? []));
  throw await unfinishedError(config, request, await config.offsets.load(name));
}

const askedSchema = z.object({
  from: z.string(),
  to: z.string(),
  type: z.string().optional(),
  fromTable: z.boolean().optional(),
  handler: z.string().default(''),
  /** A digest, unless the offset store may hold keys. */
  key: z.unknown().optional(),
  keys: z.string().optional(),
  keysChangedSince: z.string().optional(),
});

/**
 * The refusal of a request that would be mixed into the unfinished run. It names the command that finishes that run.
 *
 * @param hasPlacedHold the request may have a hold of its own by now, which has not joined the queue
 */
export async function unfinishedError(
  config: PipelineConfig,
  request: ReplayRequest,
  saved: Offset | null,
  hasPlacedHold = false,
): Promise<PipelineError> {
  const { name } = request;
  const holds = (await holdsOf(config, name)).filter(
    ({ entry }) => !hasPlacedHold || noteOf(entry)?.queued === true,
  );
  const theirs = await unfinishedLine(config, name, saved, holds);
  const ours = commandLineOf(request);
  const command = (line: CommandLine): ReturnType<typeof replayCommand> => replayCommand(line, config.name);
  const kind = theirs?.mode ?? 'run';
  const finish = theirs === null ? 'Repeat its request' : advise`Run ${command(theirs)}`;
  const beside = command({ ...ours, name: `${name.slice(0, 48)}-2` });
  const giveUp =
    holds.length === 0
      ? advise`Run ${command({ ...ours, restart: true })}.`
      : advise`Run ${releaseOf(name)}, and repeat this request.`;
  return new PipelineError(
    'REPLAY_UNFINISHED',
    `The ${kind} ${name} is unfinished, and had other options.${heldText(holds)} Nothing was changed.`,
    question(
      `Should the unfinished ${kind} finish?`,
      ['it should, first', joined([finish, ', and then repeat this request.'], '')],
      ['it should, later', advise`Run ${beside}, which has another name.`],
      ['not', givingUp(giveUp, `the rest of that ${kind}, even if a projection is half rebuilt`)],
    ),
  );
}

function heldText(holds: readonly ReplayHold[]): string {
  const keys = holds.flatMap(({ key }) => key ?? []);
  if (keys.length < holds.length) return ' It holds all keys.';
  if (keys.length === 0) return '';
  const listed = keys.slice(0, LISTED).map((key) => JSON.stringify(key.slice(0, 200)));
  const more = keys.length > LISTED ? `, and ${String(keys.length - LISTED)} more` : '';
  return ` It holds the ${keys.length === 1 ? 'key' : 'keys'} ${listed.join(', ')}${more}.`;
}

/** The options of the unfinished run; null if they are not all stored. */
async function unfinishedLine(
  config: PipelineConfig,
  name: string,
  saved: Offset | null,
  [hold]: readonly ReplayHold[],
): Promise<CommandLine | null> {
  if (saved === null) return null;
  const range = savedRange(saved, name);
  const asked = askedSchema.parse(JSON.parse(range.asked));
  const note = hold && noteOf(hold.entry);
  const point = (text: string): string => text.replace(/^(?:time|position):/, '');
  const key = typeof asked.key === 'string' ? asked.key : hold?.key;
  let keys = asked.key === undefined || key === undefined ? undefined : [key];
  if (asked.keys !== undefined) {
    const list = new PagedList(listsOf(config), config.name, KEY_PLAN, name);
    keys = await list.items(Math.min(NAMED_KEYS + 1, (await list.readNote())?.pages ?? 0));
  }
  if ((asked.key ?? asked.keys) !== undefined && (keys ?? []).length === 0) return null;
  // A run of 0.7.0 stores no mode. Its `rebuild` always began with the table, and took one key as a list.
  const mayClear = note ? note.strict === true : config.code.current?.onReplayStart !== undefined;
  const isRebuild =
    range.mode === undefined
      ? mayClear && asked.fromTable === true && asked.key === undefined
      : range.mode === 'rebuild';
  // A replay with one `--key` is another request than one with a list of one key.
  if (!isRebuild && asked.keys !== undefined && keys?.length === 1) return null;
  return {
    mode: isRebuild ? 'rebuild' : 'replay',
    name,
    handlerName: asked.handler,
    from: point(asked.from),
    to: point(asked.to),
    type: asked.type,
    keys,
    since: asked.keysChangedSince && point(asked.keysChangedSince),
    fromTable: asked.fromTable,
    acceptOrder: note?.acceptOrder,
    // Beside the hook, a replay runs only with this option.
    allowIncomplete:
      note?.allowIncomplete ?? (range.mode === 'replay' && config.code.current?.onReplayStart !== undefined),
  };
}

/**
 * Ends a run whose holds an operator has released, and returns whether it had a pin.
 *
 * @param isAbandoned the operator has released the run as a whole. Its progress is then removed too, so that the next run of
 * that name begins anew: live events have been applied to its keys since.
 */
export async function release(
  config: PipelineConfig,
  replay: string,
  isAbandoned: (wasPinned: boolean) => boolean,
): Promise<boolean> {
  const wasPinned = await unpin(config, replay);
  const saved = isAbandoned(wasPinned) ? await config.offsets.load(replay) : null;
  if (saved === null || !isReplayOffset(saved)) return wasPinned;
  if ((await config.offsets.replace(replay, saved, null)) === 'changed') return wasPinned;
  await new PagedList(listsOf(config), config.name, KEY_PLAN, replay).remove();
  await new PagedList(listsOf(config), config.name, KEY_FINDINGS, replay).remove();
  return wasPinned;
}
