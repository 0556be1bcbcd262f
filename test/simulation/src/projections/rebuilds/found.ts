import { rebuildScenarioOf, type RebuildScenario } from './scenario.js';

const SEEDS: Readonly<Record<string, number>> = {};

/** Schedules of rebuilds that have failed before. */
export const FOUND_REBUILDS: readonly { readonly name: string; readonly scenario: RebuildScenario }[] =
  Object.entries(SEEDS).map(([name, seed]) => ({ name, scenario: rebuildScenarioOf(seed) }));
