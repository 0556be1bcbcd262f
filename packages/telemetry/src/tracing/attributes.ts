import type { Attributes } from '@opentelemetry/api';
import { cutChain, readThrown, withCauses, withoutCredentials } from '@strandline/core';
import type { HandlerCall } from '@strandline/pipeline';

/** OpenTelemetry's messaging attributes, plus `strandline.*` for concepts that have no conventional name. */
export function attributesOf({ pipeline, replay, kind, event, batch, acrossKeys }: HandlerCall): Attributes {
  return {
    'messaging.system': 'strandline',
    'messaging.operation.name': 'process',
    'messaging.operation.type': 'process',
    'messaging.destination.name': event.table,
    'messaging.consumer.group.name': pipeline,
    // The conventions use the id for a single message, and the count for a batch.
    ...(batch === null
      ? { 'messaging.message.id': event.id }
      : { 'messaging.batch.message_count': batch.length }),
    'strandline.position': event.position,
    'strandline.turn.kind': kind,
    ...(replay === null ? {} : { 'strandline.replay': replay }),
    ...(event.type === null || acrossKeys ? {} : { 'strandline.event.type': event.type }),
  };
}

export function spanNameOf({ event }: HandlerCall): string {
  return `process ${event.table}`;
}

const MAX_MESSAGE_LENGTH = 200;
/** How many characters of a message are searched for credentials. */
const SCANNED_LENGTH = 4_096;

/** `error.type`: the code of an error, or its name. */
export function errorTypeOf(error: unknown): string {
  const { isError, code, name } = readThrown(error);
  if (!isError && name !== 'Error') return '_OTHER';
  return code === null || code === '' ? name : code;
}

/**
 * The attributes for a handler's error: its stack frames, and only the first line of its message, because later lines
 * may quote a payload.
 */
export function exceptionOf(error: unknown): Attributes {
  const { isError, name, message, stack } = readThrown(error);
  if (!isError && name !== 'Error') return { 'exception.type': name };
  const line = withoutCredentials(cutChain(withCauses(message, error), SCANNED_LENGTH));
  const frames = (stack ?? '').split('\n').filter((text) => /^\s+at /.test(text));
  return {
    'exception.type': errorTypeOf(error),
    'exception.message': cutChain(line, MAX_MESSAGE_LENGTH),
    'exception.stacktrace': [name, ...frames].join('\n'),
  };
}
