import {
  CHANNELS,
  listen,
  type StrandlineEventName,
  type StrandlineEvents,
} from '../../src/telemetry/channels.js';

export interface Published {
  readonly name: StrandlineEventName;
  readonly message: StrandlineEvents[StrandlineEventName];
}

export function recordChannels(
  pipeline: string,
  names = Object.keys(CHANNELS) as StrandlineEventName[],
): {
  readonly published: Published[];
  of<Name extends StrandlineEventName>(name: Name): StrandlineEvents[Name][];
  end(): void;
} {
  const published: Published[] = [];
  const ends = names.map((name) =>
    listen(name, (message) => {
      if (message.pipeline === pipeline) published.push({ name, message });
    }),
  );
  return {
    published,
    of: <Name extends StrandlineEventName>(name: Name) =>
      published.filter((one) => one.name === name).map(({ message }) => message as StrandlineEvents[Name]),
    end: () => {
      for (const end of ends) end();
    },
  };
}
