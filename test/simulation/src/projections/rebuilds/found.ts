import { PLAIN_SETUP } from '../../recovery/scenario.js';
import { rebuildScenarioOf, type RebuildScenario } from './scenario.js';

const SEEDS: Readonly<Record<string, number>> = {
  'a restart took an inherited key twice, and waited for a hold that it had released': 15,
  'a poison event among retried dead letters stopped every attempt at a rebuild': 1,
  'a dead letter that got its key after a rebuild took effect twice': 239,
  'an event that was pending for longer than the retention was rebuilt, and took effect again': 189,
  'a resumed rebuild of several keys forgot that one had ended early': 1885,
  'a half rebuilt key was released when its events had expired before the restart': 1925,
  'a restart with other keys left those of a named handler half rebuilt': 10377,
  'the marks of a rebuild were removed while a dead letter was moving to its key': 10759,
  'a resumed rebuild through a named handler continued a key that had ended early': 10679,
  'the memory store deleted discarded dead letters without a mark': 741,
  'a discard came while the owner was handling the event': 21027,
  'a poison event in the later part of a batch ended the other keys of that part': 47183,
  'an inbox skipped an event that a rebuild had left, because a crashed owner had recorded it': 46693,
  'the same, after a rebuild that was killed': 46095,
  'a segment that was about to expire was deleted although a rebuild had pinned it': 24605,
  'a key that a killed attempt had listed as incomplete was rebuilt, and still listed': 142371,
};

const DISCARDED_WITHOUT_KEY: RebuildScenario = {
  seed: 1,
  setup: { ...PLAIN_SETUP, log: 'slot' },
  handlers: { inbox: 'none', batch: 'none', reportsFailures: false },
  commits: [
    {
      at: 100,
      rows: [
        { key: 'a', fate: 'ok' },
        { key: 'a', fate: 'keyless' },
      ],
    },
  ],
  faults: [],
  commands: [],
  steps: [
    { at: 500, kind: 'discard', key: null },
    { at: 600, kind: 'heal' },
    // By then the owner has deleted the dead letter.
    {
      at: 15_000,
      kind: 'rebuild',
      name: 'job-1',
      selection: 'all',
      handler: 'live',
      partial: null,
      interruption: null,
    },
  ],
};

/** Schedules of rebuilds that have failed before. */
export const FOUND_REBUILDS: readonly { readonly name: string; readonly scenario: RebuildScenario }[] = [
  ...Object.entries(SEEDS).map(([name, seed]) => ({ name, scenario: rebuildScenarioOf(seed) })),
  {
    name: 'a row that was discarded without a key came back once it was corrected',
    scenario: DISCARDED_WITHOUT_KEY,
  },
];
