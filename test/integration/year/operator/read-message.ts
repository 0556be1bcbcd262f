/**
 * Finds the remedy in a message. That is the first sentence with something to do whose condition is true, with the sentences that
 * continue it. In this message, the operator of a copy runs the second command, and knows that it gives up 12 events:
 *
 *     Has the database moved here, or is this another environment?
 *     - If it was moved here: run `strandline verify --repair`.
 *     - If this is a copy: run `strandline setup --reset`. This gives up 12 undelivered events.
 */
import { Failure } from '../failure.js';
import type { Remedy } from '../oracle.js';
import type { Fact } from '../team/environment.js';
import { CONDITIONS, PHRASES } from './phrases.js';

export type Action =
  | { readonly kind: 'command' | 'sql' | 'name' | 'inbox' | 'stop' | 'restart'; readonly text: string }
  | { readonly kind: 'variable' | 'store'; readonly text: string; readonly value: string | undefined };

export interface Instructions {
  readonly actions: readonly Action[];
  readonly givesUp: Remedy['givesUp'];
  readonly needsAdministrator: boolean;
}

export const CANNOT_FOLLOW = 'The operator cannot follow a message';

/** Returns null if the message has nothing to do for this team. */
export function readMessage(message: string, facts: ReadonlySet<Fact>): Instructions | null {
  const lines = message.split('\n').map((line) => line.trim());
  for (const [index, line] of lines.entries()) {
    const remedy = line.endsWith('?') ? answer(lines.slice(index + 1), facts) : firstRemedy(line, facts);
    if (remedy !== null) return instructionsOf(remedy);
  }
  return null;
}

/** The sentences of the one answer that describes what the team has done. */
function answer(following: readonly string[], facts: ReadonlySet<Fact>): string[] | null {
  const end = following.findIndex((line) => !line.startsWith('- '));
  const answers = following.slice(0, end === -1 ? undefined : end);
  if (answers.length === 0) return null;
  const holding = answers.filter((line) => !PHRASES.otherwise.test(line) && holds(line, facts) === true);
  const [chosen, other] =
    holding.length > 0 ? holding : answers.filter((line) => PHRASES.otherwise.test(line));
  if (chosen === undefined || other !== undefined)
    throw new Failure(
      CANNOT_FOLLOW,
      `${String(holding.length)} answers are true after: ${[...facts].join(', ')}`,
    );
  return sentencesOf(chosen);
}

function firstRemedy(line: string, facts: ReadonlySet<Fact>): string[] | null {
  const sentences = sentencesOf(line);
  const first = sentences.findIndex(
    (sentence) => actionsOf(sentence).length > 0 && holds(sentence, facts) !== false,
  );
  const remedy = sentences[first];
  if (remedy === undefined) return null;
  if (holds(remedy, facts) === null)
    throw new Failure(CANNOT_FOLLOW, `it cannot know whether this applies: ${remedy}`);
  const end = sentences.findIndex((sentence, index) => index > first && !PHRASES.continues.test(sentence));
  return sentences.slice(first, end === -1 ? undefined : end);
}

/** Null if the operator does not recognize the condition. */
function holds(sentence: string, facts: ReadonlySet<Fact>): boolean | null {
  const condition = PHRASES.condition.exec(sentence)?.[1];
  if (condition === undefined || PHRASES.wish.test(condition)) return true;
  const known = CONDITIONS.filter(([phrase]) => phrase.test(condition));
  if (known.length === 0) return null;
  return known.some(([, causes]) => causes.some((fact) => facts.has(fact)));
}

function instructionsOf(sentences: readonly string[]): Instructions {
  const announcement = sentences.find((sentence) => PHRASES.givesUp.test(sentence));
  const numbers = announcement?.match(/\d[\d,]*/g)?.map((digits) => Number(digits.replaceAll(',', '')));
  const actions = sentences.flatMap(actionsOf);
  if (announcement !== undefined && actions.some(({ text }) => / (?:--yes|-y)\b/.test(text)))
    throw new Failure(CANNOT_FOLLOW, 'a command that gives up events is printed with --yes');
  return {
    actions,
    givesUp:
      announcement === undefined ? null : { events: numbers?.reduce((sum, each) => sum + each) ?? null },
    needsAdministrator: sentences.some((sentence) => PHRASES.administrator.test(sentence)),
  };
}

/** In the order in which the sentence has them. */
function actionsOf(sentence: string): Action[] {
  const kinds = ['command', 'sql', 'variable', 'store', 'name', 'inbox', 'stop', 'restart'] as const;
  return kinds
    .filter((kind) => kind !== 'command' || PHRASES.imperative.test(sentence))
    .flatMap((kind) => [...sentence.matchAll(PHRASES[kind])].map((match) => ({ kind, match })))
    .toSorted((a, b) => a.match.index - b.match.index)
    .map(({ kind, match }) => ({ kind, text: match[1] ?? match[0], value: match[2] }));
}

/** A full stop inside backticks ends no sentence. */
function sentencesOf(line: string): string[] {
  return line.split(/(?<=\.) +(?=[A-Z](?:[^`]*`[^`]*`)*[^`]*$)/);
}
