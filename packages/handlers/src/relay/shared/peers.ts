import nodeModule from 'node:module';
import type { Finding } from '@strandline/core';
import { installedVersion, resolved } from '../../installed.js';
import { BrokerError, reasonOf } from './errors.js';
import { warn } from './findings.js';

/** The arguments of `npm install` for each relay: the tested versions. */
export const CLIENT_PACKAGES = {
  relaySqs: '@aws-sdk/client-sqs@3',
  relaySns: '@aws-sdk/client-sns@3',
  relayRabbitmq: 'amqplib@2',
  relayNats: '@nats-io/transport-node@3 @nats-io/jetstream@3',
  relayPubsub: '@google-cloud/pubsub@6',
} as const;

export type RelayName = keyof typeof CLIENT_PACKAGES;

/**
 * Loads an optional peer from beside Strandline or, for a global installation, from the working directory. Bundlers do not
 * follow this call, so a program that uses no relay needs none of the clients to be bundled.
 *
 * @throws BrokerError `BROKER_CLIENT`
 */
export function loadPeer(relay: RelayName, name: string): unknown {
  const remedy = `Run npm install ${CLIENT_PACKAGES[relay]}, or pass the client as the option client.`;
  const file = resolved(name);
  if (file === null)
    throw new BrokerError(
      'BROKER_CLIENT',
      `${relay} needs the package ${name}, which is not installed.`,
      remedy,
    );
  try {
    return nodeModule.createRequire(file)(file);
  } catch (error) {
    throw new BrokerError('BROKER_CLIENT', `${relay} cannot load ${name} (${reasonOf(error)}).`, remedy);
  }
}

/** Warns of each installed client whose version is not a tested one. */
export function judgePeers(relay: RelayName, packages: string = CLIENT_PACKAGES[relay]): Finding[] {
  return packages.split(' ').flatMap((spec) => {
    const [name = '', tested = ''] = spec.split(/(?<=.)@/);
    const version = installedVersion(name);
    if (version === null || version.startsWith(`${tested}.`)) return [];
    const found = `${name} is version ${version}, and ${relay} is tested with ${tested}.x`;
    return warn('client', found, `Run npm install ${packages}, or test an outage with your version.`);
  });
}
