import {
  invariant,
  readThrown,
  warning,
  withoutCredentials,
  type HandlerParts,
  type Logger,
} from '@strandline/core';
import { checked } from '@strandline/core/mistakes';
import { within } from '@strandline/core/timing';
import { z } from 'zod';
import type { CallOrigin } from '../support/call-origin.js';
import { PipelineError } from '../support/errors.js';
import { raceWithAbort } from '../support/promises.js';
import type { Handler, LoadHandlers, ReplayStart } from './options.js';
import { functionSchema, handlerProblem } from './schema.js';
import { validated } from './validation.js';

/** The functions of the user that a pipeline calls. */
export interface Handlers {
  /** As it was given: a replay recognizes the live handler by it. */
  readonly handle: Handler;
  readonly handlers: Readonly<Record<string, Handler>>;
  readonly onReplayStart: ((start: ReplayStart) => unknown) | undefined;
}

const handler = functionSchema.superRefine((given, ctx) => {
  const message = handlerProblem(given, false);
  if (message !== null) ctx.addIssue({ code: 'custom', message });
});

/** Milliseconds after which a load is reported as slow. */
const SLOW = 30_000;

const loadedSchema = z.object(
  {
    handle: handler,
    handlers: z.record(z.string(), handler).default({}),
    onReplayStart: functionSchema.optional(),
    close: functionSchema.optional(),
  },
  'must be an object with the function handle',
);

/** A pipeline's handlers and hook, which its options either contain or `load`. All copies of a config share this. */
export class UserCode {
  /** Null until `load` has supplied them. */
  current: Handlers | null = null;
  /** The application is being shut down, and its hook may stop the pipeline. */
  isClosing = false;
  readonly #load: LoadHandlers | null = null;
  readonly #origin: CallOrigin;
  #loading: Promise<void> | null = null;
  #checked: Handler | null = null;
  /** What `load` returned. */
  #loaded: { close?(): unknown } | null = null;

  constructor(given: Handlers | LoadHandlers, origin: CallOrigin) {
    this.#origin = origin;
    if (typeof given === 'function') this.#load = given;
    else this.current = given;
  }

  /** The lifecycle hooks of the handlers, once for each handler. */
  get parts(): readonly HandlerParts[] {
    const all = this.current === null ? [] : [this.current.handle, ...Object.values(this.current.handlers)];
    return [...new Set(all)].filter(hasParts);
  }

  /** Calls the loaded handler as a method. */
  readonly handle: Handler = (input, ctx) => {
    invariant(this.current !== null, 'a handler is called before it is loaded');
    return (this.#checked ??= checked(this.current.handle)).call(this.#loaded, input, ctx);
  };

  /** Calls `load`, unless that has succeeded before. It stops waiting when the signal aborts. Throws `PIPELINE_LOAD`, and `PIPELINE_CONFIG` for what `load` returns. */
  async load(request: {
    readonly pipeline: string;
    readonly signal: AbortSignal;
    readonly log: Logger;
  }): Promise<void> {
    const load = this.#load;
    if (load === null) return;
    // It begins after the caller has returned: `strandline run` first starts its pipelines, and then forbids other starts.
    this.#loading ??= Promise.resolve()
      .then(() => this.#origin.run(() => Promise.resolve(load(request))))
      .then((loaded) => this.#accept(loaded), failToLoad)
      .catch((error: unknown) => {
        this.#loading = null;
        throw error;
      });
    const slow = setTimeout(() => {
      request.log.warn(
        warning('PIPELINE_LOAD', 'If this lasts, look for a call in load that never returns.'),
        'still waiting for the function load; no event is delivered until it returns',
      );
    }, SLOW);
    await raceWithAbort(request.signal, this.#loading).finally(() => {
      clearTimeout(slow);
    });
  }

  /** Runs the clean-up of `load`, once. It waits up to `timeout` milliseconds for a load in progress. */
  async close(timeout: number): Promise<void> {
    const ended = this.#loading?.catch(() => undefined);
    if (ended === undefined) return;
    if (await within(timeout, ended)) await this.#cleanUp();
    else ended.then(() => this.#cleanUp()).catch(() => undefined);
  }

  async #accept(loaded: object): Promise<void> {
    this.#loaded = loaded;
    try {
      const remedy = 'Make load return { handle }, and optionally handlers, onReplayStart and close.';
      // A service of the application has other members. In a literal, one such as `filter` is a mistake.
      const isLiteral = (loaded as object | undefined)?.constructor === Object;
      const { handle, handlers, onReplayStart } = validated(
        isLiteral ? loadedSchema.strict() : loadedSchema,
        loaded,
        'the result of load',
        'PIPELINE_CONFIG',
        remedy,
      );
      this.current = {
        handle,
        handlers,
        onReplayStart: onReplayStart?.bind(loaded) as Handlers['onReplayStart'],
      };
    } catch (error) {
      await this.#cleanUp().catch(() => undefined);
      throw error;
    }
  }

  async #cleanUp(): Promise<void> {
    const loaded = this.#loaded;
    this.#loaded = null;
    this.isClosing = true;
    try {
      await this.#origin.run(() => loaded?.close?.());
    } finally {
      this.isClosing = false;
    }
  }
}

function failToLoad(cause: unknown): never {
  const { name, message } = readThrown(cause);
  throw new PipelineError(
    'PIPELINE_LOAD',
    `The function load failed with ${withoutCredentials(`${name}: ${message.split('\n', 1).join()}`)}`,
    "Correct the cause, and start again. A command that calls the handler needs the application's variables too.",
    { cause },
  );
}

function hasParts(given: Handler): given is Handler & HandlerParts {
  return ['open', 'diagnose', 'resources', 'close'].some((part) => part in given);
}
