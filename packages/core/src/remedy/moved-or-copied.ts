import { advise, givingUp, question, remedyOf, strandline, type Remedy, type RemedyLike } from './remedy.js';

/** Follows a `setup` command. The URL has a password, so it cannot be among the arguments. */
export const AS_ADMINISTRATOR = 'with an administrator in --url or DATABASE_URL';

/** The answers that several questions share, so that each has one wording. */
export const MOVED_HERE = "the pipeline's database was moved, renamed or restored here";
export const COPY = 'this is a copy, or was recreated for development or tests';

/**
 * A restore of production looks like a developer's new database, so the operator must say which it is.
 *
 * @param ifMoved the steps that keep every event. They begin in lower case.
 * @param orElse a further answer, which comes first
 */
export function movedOrCopied(
  pipeline: string,
  ifMoved: RemedyLike,
  orElse?: readonly [string, RemedyLike],
): Remedy {
  return question(
    "Has the pipeline's database moved here, or is this a copy?",
    ...(orElse === undefined ? [] : [orElse]),
    [MOVED_HERE, ifMoved],
    [COPY, resetting(pipeline)],
  );
}

/** As `movedOrCopied`, for an outbox that was dropped and created again. A schema tool does that in production too. */
export function droppedOrCopied(pipeline: string, ifKept: RemedyLike): Remedy {
  return question(
    "Is this still the pipeline's database, or a copy?",
    [`${MOVED_HERE}, or a schema tool has dropped its outbox`, ifKept],
    [COPY, resetting(pipeline)],
  );
}

/** It always names the pipeline, because the config's other pipelines may be able to continue. */
export function resetting(pipeline: string): Remedy {
  return givingUp(
    advise`run ${strandline('setup', '--reset', '--pipeline', pipeline)}, ${AS_ADMINISTRATOR}.`,
    'the undelivered events and dead letters that the pipeline has in this database',
  );
}

/**
 * Turns a finished remedy into the steps for the pipeline's own database, in the answer to another question. Questions do not nest, so
 * of a question it keeps one answer: the first that has a command and is not for a copy, or else the first.
 */
export function asAnswer(given: RemedyLike): Remedy {
  const { remedy, commands = [] } = remedyOf(given);
  const answers = [...remedy.matchAll(/^- If (.*?): (.*)$/gm)].map(([, when, steps = '']): Remedy => ({
    remedy: steps,
    commands: commands.filter((one) => one.when === when && when !== COPY),
  }));
  const whole = { remedy: remedy.charAt(0).toLowerCase() + remedy.slice(1), commands };
  return remedyOf(answers.find((one) => one.commands?.length !== 0) ?? answers[0] ?? whole);
}
