import { MOVED_HERE, type StrandlineError } from '@strandline/core';
import type { Pipeline } from '@strandline/pipeline';
import { SetupError, tablesOf, type Choice } from '@strandline/source-kit/setup';
import type { Configured } from '../init/configured.js';
import { noteFirstStart, type SetupRequest } from '../init/first-start.js';
import { outboxesOf, type Surveyed } from '../init/steps.js';
import { forecastOf } from './forecast.js';
import type { SetupOptions } from './report.js';
import { doubtOf, judgeFirstStart, unlessUnreachable } from './start-checks.js';

/** What the operator has said. `newEnvironment`: this database has replaced no other. */
export type Answers = Omit<SetupOptions, 'url'> & {
  readonly newEnvironment?: boolean | undefined;
  readonly acceptOrder?: boolean | undefined;
};

/** That of `Setup`, after its statements. The refusals and the notes are added to. */
interface SetupState {
  readonly isOfInit: boolean;
  readonly isApplied: boolean;
  readonly knowsLogin: boolean;
  readonly hasOffset: ((pipeline: Pipeline) => Promise<boolean>) | undefined;
  readonly refusals: Map<string, Error | null>;
  readonly notes: string[];
}

/** The last part of a set-up, which prepares the first start. */
export class Beginning {
  readonly #target: Surveyed;
  readonly #state: SetupState;

  constructor(target: Surveyed, state: SetupState) {
    this.#target = target;
    this.#state = state;
  }

  /** Gives each pipeline its record and its starting line, unless a start would ask a question that the operator has not answered. */
  async record(
    choices: readonly (readonly [Configured, Choice])[],
    answers: Answers,
    wasReset: ReadonlySet<Configured>,
  ): Promise<void> {
    const { knowsLogin, isApplied, refusals, notes } = this.#state;
    const isSnapshot = answers.start === 'snapshot';
    const flags = [
      ...(answers.newEnvironment === true ? ['--new-environment'] : []),
      ...(answers.newConsumer === true || isSnapshot ? ['--new-consumer'] : []),
    ];
    const found = [];
    for (const [one, choice] of choices) {
      const mayAsk = knowsLogin && (await this.#mayAskOffsets(choice));
      const doubt = mayAsk && !wasReset.has(one) ? await doubtOf(one) : null;
      const isAnswered = doubt?.error.commands?.some(({ args }) => flags.some((flag) => args.includes(flag)));
      found.push({ one, choice, mayAsk, doubt: isAnswered === true ? null : doubt });
    }
    // If the database has moved without its SQL store, the operator will replace that, and a line drawn now would be lost. The next
    // set-up would draw a later one, and skip the rows between.
    const move = found.find(({ doubt }) => doubt?.kind === 'unknown' && isOfMove(doubt.error))?.doubt;
    for (const { one, choice, mayAsk, doubt } of found) {
      if (doubt?.awaitsSetup === true) {
        // Until the grants are complete, the start must go on asking for a set-up.
        if (!isApplied) continue;
        await one.confirmSetup?.();
        notes.push(
          `The pipeline ${one.name} has run with an earlier release, and keeps its offset. If it has run without deadLetters, stop all of its processes before you start a new one.`,
        );
      } else if (doubt?.kind === 'unknown') this.#withholdLine(one, doubt.error);
      else if (doubt !== null) refusals.set(one.name, doubt.error);
      else if (move && (await judgeFirstStart(one)) === 'first') this.#withholdLine(one, move.error);
      else {
        const isConsumer = flags.includes('--new-consumer') || wasReset.has(one);
        const request = {
          wasReset: wasReset.has(one),
          isNew: answers.newEnvironment === true,
          isConsumer,
          isSnapshot,
          isInDoubt: found.some((other) => other.doubt !== null),
        };
        await this.#drawLine(one, choice, request);
        if (answers.acceptOrder === true && !(knowsLogin && (await one.acceptShownOrder?.())))
          notes.push(
            `--accept-order has accepted nothing for ${one.name}. It needs a stop that has shown the rows, and the role's password.`,
          );
        if (mayAsk && isApplied) await unlessUnreachable(async () => one.confirmSetup?.());
      }
    }
  }

  /**
   * A test calls `setup()` on an empty outbox and never stops the pipeline, so a connection to Redis would keep its process alive. A
   * pipeline of an earlier release loses nothing by that: its start still asks for the command. `init` often runs before there is a Redis,
   * and leaves the questions to its checks.
   */
  async #mayAskOffsets(choice: Choice): Promise<boolean> {
    if (this.#state.isOfInit) return false;
    if (this.#state.hasOffset !== undefined) return true;
    return !(await this.#target.server.isEmpty(tablesOf(choice)).catch(() => true));
  }

  async #drawLine(one: Configured, choice: Choice, answers: Omit<SetupRequest, 'mayDraw'>): Promise<void> {
    const [{ admin, server, survey }, { knowsLogin, isOfInit, refusals }] = [this.#target, this.#state];
    const start = { hasRun: false };
    const mayDraw = async (): Promise<boolean> => {
      const found = knowsLogin ? await judgeFirstStart(one) : 'unknown';
      if (found instanceof Error) refusals.set(one.name, found);
      start.hasRun = found === 'has run';
      // The line confirms nothing, so a start that can ask the offset store still stops at a former pipeline.
      return found === 'first' || found === 'unknown';
    };
    const request = { ...answers, mayDraw: isOfInit ? undefined : mayDraw };
    const { notes, record } = await noteFirstStart(one, choice, { admin, knowsLogin }, request);
    if (record === null || start.hasRun || (await this.#state.hasOffset?.(one.pipeline)) === true) {
      if (answers.isSnapshot && one.settings.start === null)
        this.#state.notes.push(
          `The pipeline ${one.name} has run, so --start snapshot changes nothing without --reset.`,
        );
      return;
    }
    const refusal = refusals.get(one.name);
    if (refusal !== undefined) {
      this.#withholdLine(one, refusal);
      return;
    }
    this.#state.notes.push(...notes);
    if (record === 'failed') refusals.set(one.name, null);
    else if (record.existing !== null)
      this.#state.notes.push(...(await forecastOf(one, record.stamps, outboxesOf(survey, choice), server)));
  }

  #withholdLine({ name }: Configured, refusal: Error | null): void {
    this.#state.refusals.set(name, refusal);
    this.#state.notes.push(
      `Nothing was recorded for the first start of ${name}, because the existing rows may be waiting events.`,
    );
  }
}

function isOfMove({ commands }: StrandlineError): boolean {
  return commands?.some(({ when }) => when === MOVED_HERE) === true;
}

/** A config that says where its first start begins ignores the starting line. */
export function mustFollowLine({ name, settings, options }: Configured): void {
  if (
    settings.start === 'snapshot' ||
    ((settings.start === null || options.startFrom) && settings.tables.length > 0)
  )
    return;
  throw new SetupError(
    'SETUP_CHOICE',
    `--start snapshot does not apply to ${name}, because its config decides where it begins, or has no outbox table. Nothing was changed.`,
    'Remove start or firstStart from the config, or name the other pipelines with --pipeline.',
  );
}
