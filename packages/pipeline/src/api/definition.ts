import type { BatchContext } from '@strandline/core';
import type {
  BatchHandler,
  LoadingPipelineOptions,
  AnyPipelineOptions,
  BatchPipelineOptions,
  ThreadedPipelineOptions,
} from '@strandline/delivery';

/**
 * The parameter of `definePipeline`. It accepts the same values as `AnyPipelineOptions`, or `load`, and also gives an inline batch
 * handler its parameter types.
 *
 * TypeScript types an inline function from a union only after narrowing the union to one signature. It narrows by
 * properties that are absent or have a literal value, and `batch: { … }` is neither. Overloads or a type parameter would
 * work, but would reject `const pipeline = definePipeline({ handle: () => pipeline.stop() })` as circular.
 *
 * So three members claim that `valueOf` is absent. No value matches them, because every object inherits it, but no object
 * literal mentions it either, and so TypeScript narrows to them. Without `batch` and `threads` it has ruled them out
 * before. It takes the properties to narrow by from the union's first member: `& Named` sorts the others last.
 */
export type PipelineDefinition =
  | InlineBatchOptions
  | InlineThreadedOptions
  | InlineLoadingOptions
  | (AnyPipelineOptions & Named<OneKey>)
  | (LoadingOptions & Named<OtherKey>);

type LoadingOptions = (LoadingPipelineOptions & { readonly batch?: undefined }) | BatchLoadingOptions;

interface BatchLoadingOptions extends LoadingPipelineOptions<BatchHandler<BatchContext>> {
  readonly batch: BatchPipelineOptions['batch'];
}

/** TypeScript 7.1 rules out a member only if that declares `valueOf`. */
type Named<Key extends OneKey | OtherKey> = Record<Key, () => unknown> & { readonly name: string };

// Two enums have no common value, so `valueOf` is not among the union's keys, and so not in a program's `Omit<…>` of it.
declare enum OneKey {
  ValueOf = 'valueOf',
}
declare enum OtherKey {
  ValueOf = 'valueOf',
}

// `batch` and `threads` are repeated because properties narrow in their order, and inherited ones come last.
interface InlineBatchOptions extends BatchPipelineOptions {
  readonly batch: BatchPipelineOptions['batch'];
  readonly threads?: undefined;
  readonly valueOf?: undefined;
}

interface InlineLoadingOptions extends BatchLoadingOptions {
  readonly batch: BatchPipelineOptions['batch'];
  readonly threads?: undefined;
  readonly valueOf?: undefined;
}

interface InlineThreadedOptions extends ThreadedPipelineOptions {
  readonly batch?: NonNullable<ThreadedPipelineOptions['batch']>;
  readonly threads: ThreadedPipelineOptions['threads'];
  readonly valueOf?: undefined;
}
