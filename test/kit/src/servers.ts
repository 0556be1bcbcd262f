import { startPostgres, startRedis } from '@strandline/servers';
import { errorOf, failureOf, type StartFailure } from './start-failure.js';

/** The superuser's connection string of each server, or why it did not start. */
type Addresses = Readonly<Record<'postgresUrl' | 'redisUrl', string | StartFailure>>;

declare module 'vitest' {
  interface ProvidedContext {
    sharedServers: Addresses;
  }
}

/** The servers that all tests of a run share. A test that stops or kills one starts its own instead. */
export interface TestServers extends AsyncDisposable {
  readonly addresses: Addresses;
}

export async function startTestServers(): Promise<TestServers> {
  const outcomes = await Promise.allSettled([startPostgres(), startRedis()]);
  const addressOf = (outcome: PromiseSettledResult<{ url: string }>): string | StartFailure =>
    outcome.status === 'fulfilled' ? outcome.value.url : failureOf(outcome.reason);
  return {
    addresses: { postgresUrl: addressOf(outcomes[0]), redisUrl: addressOf(outcomes[1]) },
    async [Symbol.asyncDispose]() {
      for (const outcome of outcomes)
        if (outcome.status === 'fulfilled') await outcome.value[Symbol.asyncDispose]();
    },
  };
}

/** The connection string of a shared server. Throws the error of its start, if that failed. */
export async function providedUrl(key: keyof Addresses): Promise<string> {
  // Imported here, so that the kit also loads outside a test run.
  const { inject } = await import('vitest');
  const address = (inject('sharedServers') as Addresses | undefined)?.[key];
  if (typeof address === 'string') return address;
  if (address !== undefined) throw errorOf(address);
  throw new Error(
    `No ${key} was provided. Add @strandline/test-kit/global-setup to globalSetup in the vitest config.`,
  );
}
