import type { Source } from '@strandline/core';

type LoadedSource = Required<Omit<Source, 'keyMapping' | 'urlDatabase' | 'needsFinalRelease' | 'sibling'>> &
  Source;

/**
 * Wraps a source so that its code and client library load on first use. The package `strandline` exports every source,
 * and a program should load only those that it uses.
 */
export function sourceOnDemand(name: string, load: () => Promise<LoadedSource>): Source {
  let loading: Promise<LoadedSource> | undefined;
  const loaded = (): Promise<LoadedSource> => (loading ??= load());
  return {
    name,
    open: async (request) => (await loaded()).open(request),
    needsFinalRelease: async () => (await (await loaded()).needsFinalRelease?.()) ?? false,
    repeatsSnapshot: async (request) => (await loaded()).repeatsSnapshot(request),
    reader: async (request) => (await loaded()).reader(request),
    inspect: async (request) => (await loaded()).inspect(request),
    resources: async (request) => (await loaded()).resources(request),
    compareIdentity: async (request) => (await loaded()).compareIdentity(request),
    diagnose: async (request) => (await loaded()).diagnose(request),
    pruner: async (request) => (await loaded()).pruner(request),
    outbox: async (request) => (await loaded()).outbox(request),
    sibling: async (request) => (await (await loaded()).sibling?.(request)) ?? loaded(),
    recovery: async (request) => (await loaded()).recovery(request),
  };
}
