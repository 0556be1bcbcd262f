import { invariant, RateLimiter, type Source } from '@strandline/core';
import { checked } from '@strandline/core/mistakes';
import type { PipelineConfig } from './config/config.js';
import { withDefaults } from './config/defaults.js';
import { PipelineFilter } from './config/filter.js';
import { groupsConfig } from './config/groups.js';
import type { AnyPipelineOptions, Handler, LoadingPipelineOptions } from './config/options.js';
import { Mistakes } from './config/mistakes.js';
import { isPartitioned, parseOptions } from './config/schema.js';
import { warnIfStub } from './config/stub-handler.js';
import { UserCode } from './config/user-code.js';
import { inEnvironment } from './environment/bind.js';
import { AggregateLog } from './partitions/aggregate-log.js';
import { routeState } from './state/route-state.js';
import { completeHistory, completeSource, completeStore } from './support/complete-ports.js';
import { ThreadPool } from './threads/pool.js';
import { CallOrigin } from './support/call-origin.js';
import { withOwnEvents } from './support/own-events.js';

/** Parses the options, then builds their adapters: a thread pool for handler modules, one log for a partitioned source. */
export function configure(options: AnyPipelineOptions | LoadingPipelineOptions): PipelineConfig {
  const parsed = parseOptions(withDefaults(options));
  const { source, threads, handlerTimeout, batch, deadLetters, log, prune, retry } = parsed;
  const { retryable } = retry;
  const mistakes = new Mistakes(parsed.onMistake === 'fail');
  mistakes.lacksTypes = (source as Partial<Source>).keyMapping?.lacksTypes === true;
  const pool =
    threads &&
    new ThreadPool({ threads, handlerTimeout, batch, hasGroups: parsed.groups !== undefined, mistakes });
  const callable = (given: Handler | URL): Handler => {
    if (!(given instanceof URL)) return given;
    invariant(pool !== undefined, 'a module has no thread to run in');
    return pool.handler(given);
  };
  const handlers = Object.fromEntries(
    Object.entries(parsed.handlers).map(([name, given]) => [name, callable(given)]),
  );
  const origin = new CallOrigin();
  const handle = parsed.handle && callable(parsed.handle);
  const onReplayStart = (options as AnyPipelineOptions).onReplayStart?.bind(options);
  const given = handle === undefined ? parsed.load : { handle, handlers, onReplayStart };
  invariant(given !== undefined, 'the options have no handler');
  const code = new UserCode(given, origin);
  // Bound, so that `this` works in it. A bound function has no properties, so the parts come from the originals.
  const bound = handle === undefined ? code.handle : checked(warnIfStub(handle)).bind(options);
  // A thread decodes its own events, and checks its handler.
  const isolated = handle && parsed.handle instanceof URL ? handle : withOwnEvents(bound);
  const filter = parsed.filter && new PipelineFilter(parsed.filter, origin, mistakes);
  const store = parsed.history && deadLetters?.history?.('required');
  // Declares the table, so that `migrate` and `doctor` cover it.
  if (store !== undefined && 'outbox' in source) deadLetters?.idLists?.();
  if ('keyMapping' in source) deadLetters?.keyMappings?.();
  const parts = {
    source: isPartitioned(source) ? new AggregateLog(source) : source,
    offsets: parsed.offsets,
    deadLetters,
  };
  const ports = inEnvironment(parsed.name, parts, {
    isStoreImplied: options.deadLetters === undefined,
    hasStartFrom: parsed.startFrom !== undefined,
  });
  const complete = {
    ...parsed,
    ...ports,
    source: completeSource(ports.source),
    deadLetters: ports.deadLetters && completeStore(ports.deadLetters),
  };
  return Object.freeze({
    ...complete,
    ...routeState(complete),
    partitioned: isPartitioned(source) ? source : undefined,
    threads: pool,
    dispatchSlice: 10,
    rateLimiter: parsed.rateLimit === undefined ? undefined : new RateLimiter(parsed.rateLimit),
    handle: filter?.guard(isolated) ?? isolated,
    filter,
    groups: parsed.groups && groupsConfig(parsed.groups, origin, mistakes),
    retry: retryable
      ? { ...retry, retryable: (error: unknown) => origin.run(() => retryable(error)) }
      : retry,
    code,
    origin,
    mistakes,
    batch,
    log,
    history: store && parsed.history && Object.freeze({ ...parsed.history, store: completeHistory(store) }),
    prune: prune && Object.freeze(prune),
  });
}
