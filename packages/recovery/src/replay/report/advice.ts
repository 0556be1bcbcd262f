import { advise, joined, pasteable, strandline, type Remedy } from '@strandline/core';
import { entryKey, problemOf, rebuildCommand, type PipelineError } from '@strandline/delivery';
import { REFORMATTED } from '../../history/restore.js';

/*
 * A summary says in plain sentences what a replay lacks, and the plan of several keys stores them. Some end in advice
 * with a command:
 *
 *   Neither the history nor the log has the events between A and B. If the log was lost …, run
 * `strandline verify --repair`, and …
 *
 * Before a command is shown, it gets the flags that make it work when pasted. Another process may show a stored
 * sentence, so the sentence is stored as plain text, without those flags. This file lists all such advice, so that the
 * commands in a sentence can be found again by searching for the advice's text.
 */

export const REPAIR_FIRST: Remedy = advise`If the log was lost or the offset was moved forward, and no repair has followed, run ${strandline('verify', '--repair')}, and then this command again.`;
export const LIST_MISSED: Remedy = advise`${strandline('verify')} lists such rows (docs/guides/verify.md#rows-that-were-passed-over).`;

export function releaseOf(replay: string): Remedy {
  return strandline('keys', 'release', entryKey(replay, undefined));
}

/** @param replay undefined where its name is not known */
export function lastResort(replay: string | undefined): Remedy {
  const free =
    replay === undefined
      ? advise`${strandline('keys', 'list')} shows how to free`
      : advise`${releaseOf(replay)} frees`;
  return advise`Without all their events, keys keep their effects only if they are not cleared: see docs/guides/projections.md#keys-that-cannot-be-rebuilt. If an interrupted attempt still holds keys, ${free} them as they are.`;
}

export function withoutDiscarded(key: string): Remedy {
  const rebuild = strandline('rebuild', '--key', key, '--allow-incomplete');
  return advise`If it was the first, as when its row was replaced with a corrected one, ${rebuild} rebuilds the key without that one.`;
}

/** @param handler a name in `handlers`; empty for the live handler */
export function inAcceptedOrder(key: string, handler = ''): Remedy {
  return advise`For this key, that is ${rebuildCommand([key], handler || null, true)}.`;
}

/** @param handler a name in `handlers`; empty for the live handler */
export function rebuildKey(key: string, handler = ''): Remedy {
  const rebuild = rebuildCommand([key], handler || null);
  return advise`To clear the key and deliver all its events, run ${rebuild}.`;
}

/**
 * The error as a sentence of a summary: its problem, and the advice that concerns this one event.
 *
 * @param key given if the sentence is shown for this key
 */
export function sentenceFrom(error: PipelineError, key?: string): string {
  const own = [REFORMATTED, ...(key === undefined ? [] : [withoutDiscarded(key)])];
  return joined([problemOf(error), ...own.filter(({ remedy }) => error.remedy.includes(remedy))]).remedy;
}

/** The replay and the key that sentences are about, as far as they are known. */
interface Subject {
  readonly replay?: string | undefined;
  readonly key?: string | undefined;
  readonly handler?: string;
}

/** Turns plain sentences back into a `Remedy`, by finding the commands that they name. */
export function withCommands(sentences: string, subject: Subject = {}): Remedy {
  return { ...joined(adviceIn(sentences, subject)), remedy: sentences };
}

/** The sentences as a summary shows them. */
export function withFlags(sentences: string, pipeline: string, subject: Subject = {}): string {
  return pasteable(withCommands(sentences, subject), pipeline).remedy;
}

/** Divides sentences into the problem and the first part of the remedy of an error. */
export function splitAdvice(
  sentences: string,
  subject: Subject = {},
): { readonly problem: string; readonly advice: Remedy } {
  const found = adviceIn(sentences, subject);
  const problem = found.reduce((rest, { remedy }) => rest.replaceAll(` ${remedy}`, ''), sentences);
  return { problem, advice: joined(found) };
}

function adviceIn(sentences: string, { replay, key, handler }: Subject): Remedy[] {
  // Most sentences name no command, and a summary can have one for each of a million keys.
  if (!sentences.includes('`')) return [];
  const all = [
    REPAIR_FIRST,
    LIST_MISSED,
    REFORMATTED,
    ...(key === undefined
      ? []
      : [withoutDiscarded(key), rebuildKey(key, handler), inAcceptedOrder(key, handler)]),
    lastResort(replay),
  ];
  return all.filter(({ remedy }) => sentences.includes(remedy));
}
