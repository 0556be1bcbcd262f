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
 * before. It takes the properties to narrow by from the union's first member: `& Named` only sorts the others last.
 */
export type PipelineDefinition =
  | InlineBatchOptions
  | InlineThreadedOptions
  | InlineLoadingOptions
  | ((AnyPipelineOptions | LoadingOptions) & Named);

type LoadingOptions =
  | (LoadingPipelineOptions & WithoutHandlers & { readonly batch?: undefined })
  | BatchLoadingOptions
  | SpreadLoadingOptions
  | ClearedOptions;

interface BatchLoadingOptions extends LoadingPipelineOptions<BatchHandler<BatchContext>>, SpreadHandlers {
  readonly batch: BatchPipelineOptions['batch'];
}

/**
 * The options that `load` replaces. A program can read `options.handle` of a union only if every member declares it.
 *
 * `handle?: never` would add `undefined` to the type of that read. A mapped type adds none to a property that is a kind of `void`,
 * and the intersection of the two is optional and exactly `never`.
 */
type WithoutHandlers = {
  readonly handle?: undefined;
  readonly handlers?: never;
  readonly onReplayStart?: never;
} & {
  // oxlint-disable-next-line typescript/no-invalid-void-type -- see above
  readonly [Name in keyof { handle?: unknown }]: void & Named;
};

/**
 * What a spread leaves beside `load`, as in `{ ...base, handle: undefined, load }`. Only `any` accepts `undefined` without adding it
 * to the type of `options.handle`. A real handler beside `load` is refused at run time.
 */
interface SpreadHandlers extends Pick<BatchPipelineOptions, 'onReplayStart'> {
  // oxlint-disable-next-line typescript/no-explicit-any -- see above
  readonly handle?: any;
  // oxlint-disable-next-line typescript/no-explicit-any -- a union of the three kinds could be spread beside no `handle`
  readonly handlers?: any;
}

interface SpreadLoadingOptions extends LoadingPipelineOptions, SpreadHandlers {
  /** No object has this type. It keeps the `any` out of `Extract<PipelineDefinition, { batch?: undefined }>['handle']`. */
  readonly batch?: (BatchPipelineOptions['batch'] & { readonly valueOf: undefined }) | undefined;
}

/**
 * `{ load, onReplayStart: undefined }` under `exactOptionalPropertyTypes`. An optional `undefined` in any member would add that type
 * to `Omit<PipelineDefinition, …>['onReplayStart']`, and such options could not be spread into others.
 */
type ClearedOptions = { readonly exact: undefined } extends { readonly exact?: true }
  ? never
  : Cleared<SpreadLoadingOptions> | Cleared<BatchLoadingOptions>;

/** A required property with the type of an absent one accepts `undefined`, and adds nothing to an optional property in a union. */
type Cleared<Options> = Omit<Options, 'onReplayStart'> & {
  readonly onReplayStart: ValueOf<{ absent?: never }>;
};

/** Without this alias, the type of an absent property would become a plain `undefined`. */
type ValueOf<Holder> = Holder[keyof Holder];

interface Named {
  readonly name: string;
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
