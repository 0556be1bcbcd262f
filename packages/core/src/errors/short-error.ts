import { cut, cutChain, withCauses } from './causes.js';
import { readThrown } from './thrown.js';
import { withoutCredentials } from './without-credentials.js';

/** Characters of the name or the code, and of the message: a report has some 60 such texts, and 64 KiB for all of them. */
const LONGEST_NAME = 60;
const LONGEST_MESSAGE = 120;
/** The room of a report's list of ten errors. */
const WHOLE_MESSAGE = 10 * LONGEST_MESSAGE;
/** … and so many are searched for credentials: some messages are documents, and reports are made every second. */
const READ_OF_MESSAGE = 4_096;

/** A one-line summary of an error, of bounded size. */
export interface ShortError {
  readonly name: string;
  readonly code: string | null;
  readonly message: string;
}

/** Name, code and the beginning of the message of what was thrown, with its causes: the lines after the first may quote anything. */
export function shortError(thrown: unknown): ShortError {
  return summaryOf(thrown, LONGEST_MESSAGE);
}

/**
 * Like `shortError`, with room for any ordinary message and its causes. For an error that is shown as the reason why events wait.
 *
 * @param sharedBy the number of errors in the same list of a report, which divide that room
 */
export function wholeError(thrown: unknown, sharedBy = 1): ShortError {
  return summaryOf(thrown, Math.floor(WHOLE_MESSAGE / sharedBy));
}

function summaryOf(thrown: unknown, longest: number): ShortError {
  const { name, code, message } = readThrown(thrown);
  const line = withoutCredentials(cutChain(withCauses(message, thrown), READ_OF_MESSAGE));
  return {
    name: cut(name, LONGEST_NAME),
    code: code === null ? null : cut(code, LONGEST_NAME),
    message: cutChain(line, longest),
  };
}

/** Whether both would be told in the same words. */
export function isSameError(one: ShortError, other: ShortError): boolean {
  return one.name === other.name && one.code === other.code && one.message === other.message;
}
