import nodeModule from 'node:module';
import path from 'node:path';
import { BrokerError, reasonOf } from './errors.js';

/** The arguments of `npm install` for each relay. Version 3.5 of the NATS clients needs Node 22. */
export const CLIENT_PACKAGES = {
  relaySqs: '@aws-sdk/client-sqs@3',
  relaySns: '@aws-sdk/client-sns@3',
  relayRabbitmq: 'amqplib@2',
  relayNats: '@nats-io/transport-node@3.4 @nats-io/jetstream@3.4',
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
  for (const from of [import.meta.url, path.resolve('package.json')]) {
    const file = resolved(from, name);
    if (file === null) continue;
    try {
      return nodeModule.createRequire(from)(file);
    } catch (error) {
      throw new BrokerError('BROKER_CLIENT', `${relay} cannot load ${name} (${reasonOf(error)}).`, remedy);
    }
  }
  throw new BrokerError(
    'BROKER_CLIENT',
    `${relay} needs the package ${name}, which is not installed.`,
    remedy,
  );
}

function resolved(from: string, name: string): string | null {
  try {
    return nodeModule.createRequire(from).resolve(name);
  } catch {
    return null;
  }
}
