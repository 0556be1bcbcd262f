import { decode, encode, type SourceMapSegment } from '@jridgewell/sourcemap-codec';

/** Reduces a source map to the points at which the source's line changes. A stack trace needs no more, and most of its size is columns. */
export function linesOnly(json: string): string {
  const map = JSON.parse(json) as { mappings: string };
  const lines = decode(map.mappings).map((segments) =>
    segments
      .filter(
        ([, source, line], index) => source !== segments[index - 1]?.[1] || line !== segments[index - 1]?.[2],
      )
      .map((segment) => segment.slice(0, 4) as SourceMapSegment),
  );
  return JSON.stringify({ ...map, names: [], mappings: encode(lines) });
}
