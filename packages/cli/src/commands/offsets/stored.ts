import { internalsOf, type OffsetMove, type Pipeline, type PipelineInternals } from '@strandline/pipeline';
import { confirm } from '../../command-kit/confirm.js';
import type { PipelineFlags } from '../../command-kit/options.js';
import { CliError } from '../../errors.js';
import { written, type Streams } from '../../output/streams.js';
import { amount, json, printable, table } from '../../output/text.js';
import type { ChangeOptions } from './change.js';

type StoredOffsets = PipelineInternals['storedOffsets'];
type StoredOffset = Awaited<ReturnType<StoredOffsets['list']>>[number];
type Removal = Awaited<ReturnType<StoredOffsets['remove']>>;

/** `offsets list`, for the stores of all these pipelines. */
export async function list(
  pipelines: readonly Pipeline[],
  options: PipelineFlags,
  streams: Streams,
): Promise<void> {
  const found = new Map<string, StoredOffset>();
  // Pipelines usually share a store, and an owner may save between two listings of it.
  for (const pipeline of pipelines)
    for (const one of await storeOf(pipeline).list())
      found.set(JSON.stringify([pipeline.offsets.name, one.name, one.database, one.server]), one);
  const offsets = [...found.values()];
  const rows = offsets.map(({ name, isReplay, database, server, address, savedAt }) =>
    [name, isReplay ? 'replay' : 'pipeline', database, server, address, savedAt].map((cell) => cell ?? '-'),
  );
  const text =
    rows.length === 0
      ? 'No offsets.\n'
      : table([['NAME', 'KIND', 'DATABASE', 'SERVER', 'ADDRESS', 'SAVED AT'], ...rows]);
  await written(streams.stdout, options.json === true ? json({ offsets }) : text);
}

/** `offsets remove`, in the store of the pipeline that the name begins with. */
export async function remove(
  pipelines: readonly [Pipeline, ...Pipeline[]],
  name: string,
  options: ChangeOptions,
  streams: Streams,
): Promise<void> {
  const named = pipelines.find((pipeline) => pipeline.name === name.split('/')[0]);
  if (named === undefined && pipelines.length > 1)
    throw new CliError(
      'CLI_PIPELINE',
      'The name begins with no pipeline of the config, which defines several.',
      `Select the one whose offset store has it with --pipeline: ${pipelines.map((pipeline) => pipeline.name).join(', ')}.`,
    );
  const removal = await confirmedRemoval(named ?? pipelines[0], name, '', options, streams);
  await written(streams.stdout, options.json === true ? json(removal) : `Removed ${removalText(removal)}.\n`);
}

/** What `offsets reset` does instead, if the server answers that the database is gone. Otherwise it throws the reset's error. */
export async function removeIfDropped(
  pipeline: Pipeline,
  error: unknown,
  options: ChangeOptions,
  streams: Streams,
): Promise<void> {
  const name = (await internalsOf(pipeline)?.offsetOfDroppedDatabase()) ?? null;
  if (name === null) throw error;
  const reason = 'The database no longer exists. ';
  const removal = await confirmedRemoval(pipeline, name, reason, options, streams);
  const move: OffsetMove = {
    from: removal.offset?.watermark ?? null,
    to: null,
    direction: null,
    bytes: null,
  };
  await written(
    streams.stdout,
    options.json === true
      ? json({ pipeline: pipeline.name, ...move, removed: name })
      : `${reason}Removed ${removalText(removal)}.\n`,
  );
}

function confirmedRemoval(
  pipeline: Pipeline,
  name: string,
  reason: string,
  { yes }: ChangeOptions,
  streams: Streams,
): Promise<Removal> {
  return storeOf(pipeline).remove(name, (removal) =>
    confirm(`${reason}Remove ${removalText(removal)}? This cannot be undone.`, yes, streams),
  );
}

function removalText({ name, offset, replays }: Removal): string {
  const database = offset?.database ? ` of the database ${offset.database}` : '';
  const address = offset?.address ? ` at ${offset.address}` : '';
  const saved = offset === null ? '' : `, last saved at ${offset.savedAt}`;
  const others =
    replays.length === 0 ? '' : ` and ${amount(replays.length, 'replay')} (${replays.join(', ')})`;
  return printable(`the offset ${name}${database}${address}${saved}, with its bookmarks${others}`);
}

function storeOf(pipeline: Pipeline): StoredOffsets {
  const store = internalsOf(pipeline)?.storedOffsets;
  if (store !== undefined) return store;
  throw new CliError(
    'CLI_CONFIG_INVALID',
    `Pipeline ${pipeline.name} is a wrapper, which does not lead to its stored offsets.`,
    'Export the result of definePipeline itself.',
  );
}
