import { defaultsOf, type Source, type SourceDefaults } from '@strandline/core';

type LoadedSource = Required<Omit<Source, 'keyMapping' | 'needsFinalRelease' | 'refusedLogin' | 'sibling'>> &
  Source;

/**
 * Wraps a source so that its code and client library load on first use. The package `strandline` exports every source,
 * and a program should load only those that it uses.
 *
 * @param load is called once for each pipeline that has a SQL store, and once for all other callers
 */
export function sourceOnDemand(
  name: string,
  load: (defaults: SourceDefaults | undefined) => Promise<LoadedSource>,
): Source {
  const sources = new WeakMap<object, Promise<LoadedSource>>();
  const loaded = (request: unknown): Promise<LoadedSource> => {
    const defaults = defaultsOf(request);
    const source = sources.get(defaults ?? load) ?? load(defaults);
    sources.set(defaults ?? load, source);
    return source;
  };
  return {
    name,
    open: async (request) => (await loaded(request)).open(request),
    needsFinalRelease: async (request?: unknown) =>
      (await (await loaded(request)).needsFinalRelease?.()) ?? false,
    repeatsSnapshot: async (request) => (await loaded(request)).repeatsSnapshot(request),
    reader: async (request) => (await loaded(request)).reader(request),
    inspect: async (request) => (await loaded(request)).inspect(request),
    resources: async (request) => (await loaded(request)).resources(request),
    compareIdentity: async (request) => (await loaded(request)).compareIdentity(request),
    diagnose: async (request) => (await loaded(request)).diagnose(request),
    pruner: async (request) => (await loaded(request)).pruner(request),
    outbox: async (request) => (await loaded(request)).outbox(request),
    sibling: async (request) => (await (await loaded(request)).sibling?.(request)) ?? loaded(request),
    recovery: async (request) => (await loaded(request)).recovery(request),
  };
}
