import {
  MAX_CAUSES,
  readThrown,
  StrandlineError,
  withoutBoundValues,
  withoutCredentials,
  type RemedyCommand,
} from '@strandline/core';

export interface ErrorFields {
  readonly type: string;
  readonly message: string;
  readonly code?: string;
  /** The key that a `StrandlineError` concerns. */
  readonly causeCode?: string;
  readonly commands?: readonly RemedyCommand[];
  readonly key?: string;
  readonly stack?: string;
  readonly cause?: ErrorFields;
  /** The members of an `AggregateError`. */
  readonly errors?: readonly ErrorFields[];
}

/**
 * Returns only the name, message, code, stack and causes, and the commands of our own errors. A logger's own serializer prints every field of an error, and
 * client libraries keep requests, parameters and credentials in those.
 */
export function errorFields(error: unknown, seen = new Set<unknown>()): ErrorFields {
  const { isError, name, message, code, stack, cause, errors } = readThrown(error);
  seen.add(error);
  if (!isError && name !== 'Error') {
    return {
      type: name,
      message:
        typeof error === 'string'
          ? withoutCredentials(withoutBoundValues(error))
          : 'the thrown value is not an Error',
    };
  }
  const follow = (next: unknown): ErrorFields[] =>
    next === undefined || seen.has(next) || seen.size > MAX_CAUSES ? [] : [errorFields(next, seen)];
  const members = errors.flatMap(follow);
  const [caused] = follow(cause);
  // Our own errors have no credentials, and their remedies show how to write one.
  const clean = (text: string): string =>
    error instanceof StrandlineError ? text : withoutCredentials(text);
  return {
    type: name,
    message: clean(message),
    ...(code === null ? {} : { code }),
    ...(error instanceof StrandlineError ? ownFields(error as StrandlineError) : {}),
    ...(stack === null ? {} : { stack: clean(stack) }),
    ...(caused === undefined ? {} : { cause: caused }),
    ...(members.length === 0 ? {} : { errors: members }),
  };
}

function ownFields({ causeCode, commands, key }: StrandlineError): Partial<ErrorFields> {
  return {
    ...(causeCode === undefined ? {} : { causeCode }),
    ...(commands === undefined ? {} : { commands }),
    ...(key === undefined ? {} : { key }),
  };
}
