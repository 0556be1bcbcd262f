import {
  AdminServer,
  checkPath,
  consolePage,
  mounted,
  parseAddress,
  type Address,
  type AppOptions,
  type MountedAdmin,
} from '@strandline/admin';
import { requireDuration, type Duration, type Logger } from '@strandline/core';
import { env, type Pipeline } from '@strandline/pipeline';
import { prometheusMetrics } from '@strandline/telemetry/metrics';
import { examine } from '../inspect/examine.js';
import { createLog, parseLevel } from '../output/log.js';

export type { MountedAdmin };

export interface AdminSettings {
  /** The pipelines to report on and control. */
  readonly pipelines: readonly Pipeline[];
  /** Where to listen: `9464` (loopback only), `127.0.0.1:9464` or `0.0.0.0:9464`. */
  readonly address: Address | string;
  /** The server's logger. Default: JSON lines on stderr, as `strandline run` writes them. */
  readonly log?: Logger;
  /**
   * The bearer token for the console and API: printable ASCII without spaces. Without one, they are not served.
   * Default: the value of `STRANDLINE_ADMIN_TOKEN`, or the contents of the file named by
   * `STRANDLINE_ADMIN_TOKEN_FILE`.
   */
  readonly token?: string;
  /**
   * A bearer token that is valid only for waiting for an event. Default: the value of `STRANDLINE_WAIT_TOKEN`, or the
   * contents of the file named by `STRANDLINE_WAIT_TOKEN_FILE`.
   */
  readonly waitToken?: string;
  /** Rejects requests that change state. Default false. */
  readonly readOnly?: boolean;
  /** `/healthz` fails when a stall, a run of failures or the growth of a backlog lasts this long. Default 1 minute. */
  readonly stalledAfter?: Duration;
}

export interface Admin extends AsyncDisposable {
  readonly url: string;
  /** Whether the console and API are served. They require a token. */
  readonly hasConsole: boolean;
  /** Stops the server. Safe to call more than once. */
  stop(): Promise<void>;
}

/**
 * Serves metrics and health checks for pipelines in this process, and with a token the console and API. Call it before
 * starting them, so that all latencies are recorded. Throws `ADMIN_CONFIG` or `ADMIN_LISTEN`.
 */
export async function startAdmin({ address, ...settings }: AdminSettings): Promise<Admin> {
  const parsed = typeof address === 'string' ? parseAddress(address) : address;
  const server = new AdminServer({ ...(await optionsOf(settings)), address: parsed });
  const url = await server.start();
  const stop = (): Promise<void> => server.stop();
  return { url, hasConsole: server.hasApi, stop, [Symbol.asyncDispose]: stop };
}

export interface MountSettings extends Omit<AdminSettings, 'address'> {
  /** The whole path under which the routes are served. Default `/strandline`. */
  readonly path?: string;
}

/** Like `startAdmin`, for the application's own HTTP server. Throws `ADMIN_CONFIG`. */
export async function mountAdmin({
  path = '/strandline',
  ...settings
}: MountSettings): Promise<MountedAdmin> {
  checkPath(path);
  return mounted(await optionsOf(settings), path);
}

async function optionsOf({ stalledAfter, ...settings }: Omit<AdminSettings, 'address'>): Promise<AppOptions> {
  const token = settings.token ?? env('STRANDLINE_ADMIN_TOKEN', '');
  const waitToken = settings.waitToken ?? env('STRANDLINE_WAIT_TOKEN', '');
  return {
    ...settings,
    ...(stalledAfter === undefined ? {} : { stalledAfter: requireDuration(stalledAfter, 'stalledAfter') }),
    log: settings.log ?? createLog(parseLevel(process.env['LOG_LEVEL'] ?? '')),
    token: token === '' ? undefined : token,
    waitToken: waitToken === '' ? undefined : waitToken,
    metrics: prometheusMetrics({ pipelines: settings.pipelines }),
    page: await consolePage(),
    examine: async (pipeline) => (await examine(pipeline)).findings,
  };
}
