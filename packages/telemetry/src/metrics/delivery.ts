import { isOwner, one, owned, type Instrument } from './instrument.js';

const BREAKER_STATES = ['closed', 'open', 'recovering', 'off'] as const;

/** The metrics that distinguish delivered events from merely settled ones. */
export const DELIVERY: readonly Instrument[] = [
  {
    name: 'strandline_events_succeeded_total',
    kind: 'counter',
    unit: '{event}',
    labels: [],
    help: 'Events whose handler succeeded, live or from the dead-letter table. Parked events do not count',
    read: ({ totals }) => one(totals.succeeded),
  },
  {
    name: 'strandline_breaker_state',
    kind: 'gauge',
    unit: '1',
    labels: ['state'],
    help: '1 for the state of the circuit breaker, 0 for the others',
    read: (snapshot) => {
      const current = snapshot.status.breaker?.state;
      if (!isOwner(snapshot) || current === undefined) return [];
      return BREAKER_STATES.map((state) => ({ labels: { state }, value: state === current ? 1 : 0 }));
    },
  },
  {
    name: 'strandline_throttled',
    kind: 'gauge',
    unit: '1',
    labels: [],
    help: '1 while all keys wait because the destination asked for a pause, as with 429 and Retry-After',
    read: owned((snapshot) => (typeof snapshot.status.breaker?.throttledUntil === 'string' ? 1 : 0)),
  },
  {
    name: 'strandline_hung_handlers',
    kind: 'gauge',
    unit: '{call}',
    labels: [],
    help: 'Handler calls still running after handlerTimeout, or after 30 seconds without one',
    read: (snapshot) => one(snapshot.status.hungCalls.length),
  },
];
