import type { SourceStream } from '@strandline/core';

const BACKLOG = Symbol('backlog');

/**
 * For `testPipeline`: the stream's events fill each shared transaction, whatever size the inbox asks for. The inbox lowers that size
 * after a slow or failed effect and remembers it, so one test would otherwise decide whether the events of the next one share.
 */
export function markAsBacklog(stream: SourceStream): SourceStream {
  return Object.assign(stream, { [BACKLOG]: true });
}

export function isBacklog(stream: SourceStream): boolean {
  return BACKLOG in stream;
}
