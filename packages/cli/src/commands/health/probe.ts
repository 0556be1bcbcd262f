import { parseAddress, urlOf } from '@strandline/admin/address';
import { CliError } from '../../errors.js';

/** Milliseconds. A process that takes longer to answer a probe counts as unhealthy. */
const PROBE_TIMEOUT = 5_000;

/** Requests a health endpoint. Throws `CLI_NO_ANSWER` if there is no response. */
export async function queryProbe(
  admin: string,
  probe: string,
): Promise<{ readonly healthy: boolean; readonly text: string }> {
  const url = `${urlOf(reachable(parseAddress(admin)))}/${probe}`;
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(PROBE_TIMEOUT), redirect: 'error' });
    return { healthy: response.ok, text: await response.text() };
  } catch (cause) {
    throw new CliError(
      'CLI_NO_ANSWER',
      `No response from ${url}.`,
      'Check that the process is running with --admin at this address, and read its log.',
      { cause },
    );
  }
}

/** Replaces a wildcard address with the loopback address. */
function reachable({ host, port }: ReturnType<typeof parseAddress>): ReturnType<typeof parseAddress> {
  if (host === '0.0.0.0') return { host: '127.0.0.1', port };
  return host === '::' ? { host: '::1', port } : { host, port };
}
