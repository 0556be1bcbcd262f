import { sentenceFrom, splitAdvice, withCommands } from '../replay/report/advice.js';
import {
  advise,
  AS_ADMINISTRATOR,
  compareIdentities,
  forPipeline,
  givingUp,
  joined,
  parseIdentity,
  question,
  strandline,
  type KeyMapping,
  type LogReaderRequest,
  type LogStart,
  type LogState,
  type OffsetSeed,
  type SourceIdentity,
} from '@strandline/core';
import {
  loadProgress,
  PipelineError,
  problemOf,
  validated,
  type PipelineConfig,
  type StartFromConfig,
} from '@strandline/delivery';
import { z } from 'zod';
import { startSchema } from '../replay/request/options.js';
import { RecordedLog, type OpenedRange } from '../replay/reading/recorded-log.js';
import { noBookmark, resolveTarget, startOf, timeWarningAt } from '../replay/request/targets.js';
import { isUnproven } from '../verify/change-of-server.js';
import { rangeOf } from './table-start.js';

type Opening = Omit<LogReaderRequest, 'from'>;

const OTHERWISE = 'To deliver the rows of the table instead, remove startFrom and start with a snapshot.';

/** The existing pipeline that `startFrom` names. A new pipeline reads its first events from this pipeline's history. */
export class Origin {
  /** Whether its history has the content of the events, because their rows may be deleted. */
  readonly keepsPayloads: boolean;
  /** The name of the new pipeline. `#config` is that of the existing one. */
  readonly #name: string;
  readonly #config: PipelineConfig;
  readonly #options: StartFromConfig;
  readonly #opening: Opening;
  readonly #from: LogStart;
  readonly #identity: SourceIdentity;
  #timeWarning: string | undefined;

  /** Checks everything that can be checked without a log of the new pipeline. Throws `PIPELINE_START_FROM`. */
  static async find(
    own: PipelineConfig,
    startFrom: StartFromConfig,
    request: Pick<Opening, 'signal' | 'log'>,
  ): Promise<Origin> {
    const options = await rangeOf(own, startFrom);
    const { pipeline: name } = options;
    const opening = { ...request, pipeline: name };
    const recorded = await own.history?.store.state(name);
    const progress = await loadProgress({ ...own, name });
    const { saved, offset } = progress;
    if (own.environment !== undefined && progress.owner === null && !recorded)
      throw unknownOrigin(own.name, name);
    if (own.history === undefined || !recorded || saved === null || offset === null)
      throw refusal(
        `The ${recorded ? 'offset store has no offset' : 'SQL store has no history'} of the pipeline ${name}.`,
        `Give both pipelines the same offsets and deadLetters, and run ${name} with history first. ${OTHERWISE}`,
      );
    const source = await own.source.sibling({ ...opening, identity: offset.identity });
    if (await isUnproven(await source.recovery?.(opening), progress))
      throw new PipelineError(
        'PIPELINE_LOG_UNCHECKED',
        `Delivery waits until the pipeline ${name} has checked the log of the new server, which may omit events.`,
        `Start ${name}. ${OTHERWISE}`,
        { transient: true },
      );
    const { retention, payloads } = recorded;
    const config = { ...own, name, source, history: { store: own.history.store, retention, payloads } };
    const state = await source.inspect(opening);
    await checkMapping(config, own.source.keyMapping, offset.identity, state, opening);
    const { at } = validated(
      z.object({ at: startSchema }),
      options,
      'startFrom',
      'PIPELINE_CONFIG',
      'Correct startFrom.',
    );
    if (
      typeof at === 'object' &&
      'bookmark' in at &&
      (await own.offsets.bookmarks.get(name, at.bookmark)) === null
    ) {
      const error = noBookmark(name, at.bookmark, await own.offsets.bookmarks.list(name));
      throw refusal(problemOf(error), `Correct startFrom.at. ${error.remedy}`);
    }
    const target = at === 'earliest' ? at : await resolveTarget(at, config);
    const origin = new Origin(own.name, config, options, opening, startOf(target, state), state.identity);
    origin.#timeWarning = timeWarningAt(target, state);
    return origin;
  }

  private constructor(
    name: string,
    config: PipelineConfig,
    options: StartFromConfig,
    opening: Opening,
    from: LogStart,
    identity: SourceIdentity,
  ) {
    this.keepsPayloads = config.history?.payloads === true;
    this.#name = name;
    this.#config = config;
    this.#options = options;
    this.#opening = opening;
    this.#from = from;
    this.#identity = identity;
  }

  /** Opens its events up to the position after which the new pipeline reads its own log. */
  async open({ identity, watermark: until }: OffsetSeed): Promise<OpenedRange> {
    const { source, name } = this.#config;
    const { fromTable, allowIncomplete } = this.#options;
    const { slot } = parseIdentity(identity);
    if (slot !== undefined && slot === parseIdentity(this.#identity).slot)
      throw refusal(`This pipeline names the replication slot of ${name}.`, 'Give it a slot of its own.');
    const state = await source.inspect(this.#opening);
    const recorded = await RecordedLog.of(this.#config, this.#opening, state);
    if (recorded === null)
      throw refusal(`The pipeline ${name} has not finished its start snapshot.`, 'Let it finish.');
    const range = {
      name: this.#name,
      from: this.#from,
      until,
      before: null,
      filter: {},
      fromTable,
      allowIncomplete,
    };
    const found = await recorded.open(range).catch((error: unknown) => {
      throw this.explain(error);
    });
    const doubt = this.#timeWarning;
    const opened =
      doubt === undefined
        ? found
        : { ...found, omissions: [...found.omissions, doubt], isPartialRebuild: true };
    const isLate = state.compare(opened.reader.start, until) > 0;
    if (!isLate && (allowIncomplete || !opened.isPartialRebuild)) {
      const omissions = opened.omissions.map((one) => forPipeline(withCommands(one), name).remedy);
      return { ...opened, omissions };
    }
    await opened.reader.close();
    if (isLate) throw refusal(`${opened.reader.start} is past the end of the log.`, 'Correct startFrom.at.');
    throw this.#incomplete(opened.omissions.join(' '));
  }

  /**
   * Rewrites a `REPLAY_INCOMPLETE` error for `startFrom`. The original remedy names flags of `replay`, which do not
   * apply here.
   */
  explain(error: unknown): unknown {
    const isIncomplete = error instanceof PipelineError && error.code === 'REPLAY_INCOMPLETE';
    return isIncomplete ? this.#incomplete(sentenceFrom(error), error) : error;
  }

  #incomplete(sentences: string, cause?: unknown): Error {
    const { problem, advice } = splitAdvice(sentences);
    const { at, fromTable } = this.#options;
    const table =
      at === 'earliest' && !fromTable
        ? 'To take older events from the outbox, set startFrom.fromTable: true. '
        : '';
    return new PipelineError(
      'PIPELINE_START_FROM',
      `The history of ${this.#config.name} lacks events that this pipeline would need. ${problem}`,
      joined([
        forPipeline(advice, this.#config.name),
        `${table}Otherwise choose another startFrom.at, or set startFrom.allowIncomplete: true to start without them.`,
      ]),
      { cause },
    );
  }
}

/**
 * Throws unless both pipelines map the outbox in the same way. The copied events have the ids and keys of the other
 * pipeline's mapping. With another key mapping, for example, the old and the new events of one order would have
 * different keys.
 */
async function checkMapping(
  config: PipelineConfig,
  keyMapping: KeyMapping | undefined,
  saved: SourceIdentity,
  state: LogState,
  opening: Opening,
): Promise<void> {
  const { name, deadLetters } = config;
  const key = keyMapping && (await deadLetters?.keyMappings?.().load(name, { readOnly: true }));
  const notes = (await RecordedLog.of(config, opening, state))?.timeline.notes;
  const differences = [
    compareIdentities(saved, state.identity, 'table', 'outboxes') !== 'same' && 'it reads other tables',
    (key ?? keyMapping?.description) !== keyMapping?.description &&
      `its key is ${key ?? ''}, not ${keyMapping?.description ?? ''}`,
    notes?.contentsChangedAt(keyMapping) !== notes?.contentsChangedAt(undefined) &&
      'it maps the type or the payload differently',
  ].filter((difference) => difference !== false);
  if (differences.length > 0)
    throw refusal(
      `The pipeline ${name} has other outbox options: ${differences.join('; ')}.`,
      `Copy its outbox options as they are written, and select events with filter. ${OTHERWISE}`,
    );
}

/** `table-start.ts` could not tell that the outbox has exactly the events that are wanted. */
function unknownOrigin(own: string, name: string): Error {
  return new PipelineError(
    'PIPELINE_START_FROM',
    `The SQL store has no history of the pipeline ${name}, and the outbox may lack events that ${own} needs, or have some from before startFrom.at.`,
    question(
      `Has ${name} run in this database?`,
      [
        'it has',
        'check the name in startFrom, and give both pipelines the same offsets and deadLetters. A lost SQL store must be restored first.',
      ],
      [
        'it has not',
        givingUp(
          advise`run ${strandline('setup', '--start', 'snapshot', '--pipeline', own)}, ${AS_ADMINISTRATOR}. The pipeline then starts with every row.`,
          'the events whose rows were deleted',
        ),
      ],
    ),
  );
}

function refusal(problem: string, remedy: string): Error {
  return new PipelineError('PIPELINE_START_FROM', problem, remedy);
}
