import type { Position } from '@strandline/core';

/** Remembers the last result, because callers compare one position, such as a watermark, with many others. */
export function parsingOnce<Parsed>(parse: (text: Position) => Parsed): (text: Position) => Parsed {
  let last: readonly [Position, Parsed] | undefined;
  return (text) => (last = last?.[0] === text ? last : [text, parse(text)])[1];
}
