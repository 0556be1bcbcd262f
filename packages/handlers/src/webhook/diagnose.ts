import { fail, findingsOf, pass, warn, type Check, type Finding } from '@strandline/core';
import { isIP } from 'node:net';
import { isLoopback, isPrivateAddress } from './private-address.js';
import { probe, type ProbeResult } from './probe.js';
import type { ValidOptions } from './options.js';
import { unusedProxyNotice, type ProxyServer } from './proxy-options.js';
import { needsTunnel } from './proxy.js';
import { SHORTEST_SECRET } from './signature.js';

const DAY = 86_400_000;
/** Days before expiry at which to warn. Automatic renewal happens earlier than that. */
const EXPIRY_WARNING_DAYS = 14;

interface Receiver {
  readonly url: URL;
  readonly proxy: ProxyServer | null;
  readonly probed: ProbeResult;
  readonly options: ValidOptions;
}

/** Checks that the receivers are reachable, and that requests are encrypted and signed. Connects, but sends no request. */
export async function diagnose(options: ValidOptions, signal: AbortSignal): Promise<readonly Finding[]> {
  const targets =
    options.url === null ? [...(options.origins ?? [])].map((at) => new URL(at)) : [options.url];
  const receivers = await Promise.all(
    targets.map(async (url) => ({
      url,
      options,
      proxy: options.proxy.proxyFor(url),
      probed: await probe(url, options, signal),
    })),
  );
  return [
    ...receivers.flatMap((receiver) => findingsOf(RECEIVER_CHECKS, receiver)),
    ...findingsOf(targets.length === 0 ? [...ANY_ORIGIN_CHECKS, ...SENDER_CHECKS] : SENDER_CHECKS, options),
  ];
}

const RECEIVER_CHECKS: readonly Check<Receiver>[] = [
  {
    /** The receiver accepts connections, and its certificate is valid for two more weeks. */
    check: 'webhook-reachable',
    why: 'Events wait, or are parked, while the receiver is unreachable.',
    judge: ({ url, proxy, probed: { failure, remedy, expiresIn } }) => {
      if (failure !== null) {
        return fail(
          `${url.origin}: ${failure}`,
          remedy ??
            'Check that the receiver is running and reachable from this host, and that its certificate is trusted.',
        );
      }
      if (proxy !== null && !needsTunnel(url, proxy))
        return pass(
          `the proxy ${proxy.origin} accepts connections; its credentials and ${url.origin} are not checked, which would need a request`,
        );
      const days = expiresIn === null ? null : Math.max(Math.floor(expiresIn / DAY), 0);
      if (days !== null && days < EXPIRY_WARNING_DAYS) {
        return warn(
          `${url.origin}: its certificate expires in ${String(days)} days; delivery will then fail`,
          "Renew the receiver's certificate.",
        );
      }
      const certified = days === null ? '' : `, certificate valid for ${String(days)} days`;
      const route = proxy === null ? '' : ` through the proxy ${proxy.origin}`;
      return pass(`${url.origin} accepts connections${route}${certified}`);
    },
  },
  {
    /** The receiver's address is allowed. If `url` is a function, private addresses are refused. */
    check: 'webhook-address',
    why: 'With refusePrivateAddresses, a receiver at a private address gets no events.',
    judge: ({ url, proxy, probed: { addresses }, options: { refusePrivateAddresses } }) => {
      if (proxy !== null) return pass(`${url.hostname} is resolved by the proxy ${proxy.origin}`);
      const refused =
        refusePrivateAddresses && addresses.length > 0 && addresses.every((one) => isPrivateAddress(one));
      const shown = addresses.length === 0 ? 'no address' : addresses.join(', ');
      const found = `${url.hostname} resolves to ${shown}; private addresses are ${refusePrivateAddresses ? 'refused' : 'allowed'}`;
      return refused
        ? fail(found, 'Remove refusePrivateAddresses, or use a receiver with a public address.')
        : pass(found);
    },
  },
  {
    /** Requests are encrypted and the certificate is verified, or they stay on this host. */
    check: 'webhook-tls',
    why: 'Without TLS, anyone on the network path can read payloads and headers.',
    judge: ({ url, proxy, probed: { addresses }, options: { tls } }) => {
      const { origin, host, hostname, protocol } = url;
      if (protocol === 'http:') {
        const literal = hostname.replace(/^\[|\]$/g, '');
        const at = isIP(literal) === 0 ? addresses : [literal];
        return proxy === null && at.length > 0 && at.every(isLoopback)
          ? pass(`${origin} is this host`)
          : warn(`${origin} is not encrypted`, `Use https://${host}.`);
      }
      return tls.rejectUnauthorized === false
        ? warn(
            `${origin} is encrypted, but tls.insecure accepts any certificate`,
            'Remove tls.insecure, and set tls.ca to the CA that signed the certificate.',
          )
        : pass(`${origin} is encrypted`);
    },
  },
];

const ANY_ORIGIN_CHECKS: readonly Check<ValidOptions>[] = [
  {
    check: 'webhook-address',
    why: 'Anyone who controls the input of the url function could send requests to internal services.',
    judge: ({ refusePrivateAddresses, proxy }) => {
      const rule = 'the url function may return any origin; private addresses are';
      if (proxy.isEnabled)
        return warn(
          `${rule} allowed unless the proxy refuses them`,
          "Have the proxy refuse them, or list the receivers in webhook({ origins: ['https://…'] })",
        );
      return refusePrivateAddresses
        ? pass(`${rule} refused`)
        : warn(
            `${rule} allowed`,
            "Set webhook({ refusePrivateAddresses: true }), or list the receivers in webhook({ origins: ['https://…'] })",
          );
    },
  },
];

const SENDER_CHECKS: readonly Check<ValidOptions>[] = [
  {
    /** `HTTP_PROXY` and `HTTPS_PROXY` are not set while the `proxy` option is missing. */
    check: 'webhook-proxy',
    why: 'A network that requires a proxy usually blocks direct connections.',
    judge: ({ proxy, refusePrivateAddresses }) => {
      const notice = unusedProxyNotice(proxy, refusePrivateAddresses);
      return notice === null ? null : warn(notice.problem, notice.remedy);
    },
  },
  {
    /** Events are signed with a secret of at least 24 bytes. */
    check: 'webhook-secret',
    why: 'The signature lets the receiver reject forged requests.',
    judge: ({ signers }) => {
      const remedy =
        'Generate a secret with echo "whsec_$(openssl rand -base64 32)", and configure it on both sides.';
      if (signers.length === 0) return warn('secret is null: requests are not signed', remedy);
      const short = signers.filter(({ length }) => length < SHORTEST_SECRET).length;
      const least = `${String(SHORTEST_SECRET)} bytes`;
      return short === 0
        ? pass(`${String(signers.length)} configured, each at least ${least} long`)
        : warn(
            `${String(short)} of ${String(signers.length)} secrets are shorter than the ${least} that Standard Webhooks requires`,
            remedy,
          );
    },
  },
];
