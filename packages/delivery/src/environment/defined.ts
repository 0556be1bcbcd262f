const DEFINED: unique symbol = Symbol.for('strandline.defined');

/**
 * The pipelines that this process has defined and not stopped, with any copy of this package. A program has no config file, so these
 * count as one config.
 */
export function definedPipelines(): Set<{ readonly name: string }> {
  return ((globalThis as { [DEFINED]?: Set<{ readonly name: string }> })[DEFINED] ??= new Set());
}
