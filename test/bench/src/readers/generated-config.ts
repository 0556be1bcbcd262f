/** The options that `strandline init` writes, besides the name, the source, the offsets and the handler. A test compares them. */
export const GENERATED = { onGap: 'repair' } as const;
