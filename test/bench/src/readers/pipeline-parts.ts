import { fileOffsets, memoryOffsets, redisOffsets, type Logger, type OffsetStore } from 'strandline';

export const OFFSETS = ['redis', 'file', 'memory'] as const;
export type OffsetsKind = (typeof OFFSETS)[number];

export type OffsetsSettings =
  | { readonly kind: 'redis'; readonly url: string }
  | { readonly kind: 'file'; readonly directory: string }
  | { readonly kind: 'memory' };

export function offsetsFor(offsets: OffsetsSettings): OffsetStore {
  switch (offsets.kind) {
    case 'redis':
      return redisOffsets({ url: offsets.url });
    case 'file':
      return fileOffsets({ directory: offsets.directory });
    case 'memory':
      return memoryOffsets();
  }
}

const nothing = (): void => undefined;

/** Prints errors only, because a terminal full of log lines would cost time of its own. */
export const QUIET: Logger = {
  debug: nothing,
  info: nothing,
  warn: nothing,
  error: (fields, message) => process.stderr.write(`${message} ${JSON.stringify(fields)}\n`),
  child: () => QUIET,
};
