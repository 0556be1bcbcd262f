import type { LocalBroker } from '@strandline/servers';
import type { BrokerRelay } from 'strandline';

/** A message as a consumer gets it from the broker's own client. */
export interface Received {
  readonly body: Buffer;
  readonly headers: Readonly<Record<string, string>>;
  /** What keeps it in order: the message group, the routing or ordering key, or the subject. */
  readonly group: string;
}

/** A queue, topic, exchange or stream of one test. */
export interface Destination {
  /** The options of the relay, as plain data. `url` replaces the broker's, as for a proxy. */
  options(url?: string): Record<string, unknown>;
  /** The flags of `strandline init` for it, and the variables that its config needs besides those that `init` writes. */
  init(url: string): { readonly flags: readonly string[]; readonly env: Readonly<Record<string, string>> };
  /** Consumes the messages that are there, and returns all that have been consumed so far. */
  receive(): Promise<readonly Received[]>;
  /** Creates it, or does so again after `remove` or the restart of an emulator. */
  create(): Promise<void>;
  remove(): Promise<void>;
}

/** A destination that takes events of the type `ok`, and rejects those of the type `held` until `accept`. */
export interface SelectiveDestination extends Pick<Destination, 'receive'> {
  /** It has a client that the test has passed in. */
  readonly relay: BrokerRelay;
  accept(): Promise<void>;
}

export interface TestBroker extends AsyncDisposable {
  readonly factory: 'relaySqs' | 'relaySns' | 'relayRabbitmq' | 'relayNats' | 'relayPubsub';
  readonly server: LocalBroker;
  readonly deduplicates: boolean;
  /** An emulator keeps nothing across a restart. */
  readonly isEmulator: boolean;
  /** A payload size that it does not accept. */
  readonly tooManyBytes: number;
  destination(): Promise<Destination>;
  selectiveDestination(): Promise<SelectiveDestination>;
}
