/** The remedy of a source whose server does not answer. */
export const CHECK_THE_SERVER =
  'Check the host, the port and the network, and that the server is up and accepts connections.';

/**
 * Whether a source's error is an outage, which a running pipeline only has to wait out. A full connection limit, an expired
 * certificate and a blocked statement have the same code, and differ by a remedy of their own.
 *
 * @param remedy absent from a report for which it was too long
 */
export function isServerAway(code: string, remedy: string = CHECK_THE_SERVER): boolean {
  return code.endsWith('_UNREACHABLE') && remedy === CHECK_THE_SERVER;
}
