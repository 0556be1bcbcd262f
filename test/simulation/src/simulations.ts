import { bursts, delivery, overflow } from './delivery.js';
import { projections } from './projections/projections.js';
import { recovery } from './recovery/recovery.js';

export const simulations = { delivery, bursts, overflow, recovery, projections } as const;

export type SimulationName = keyof typeof simulations;

export function isSimulationName(name: string | undefined): name is SimulationName {
  return name !== undefined && Object.hasOwn(simulations, name);
}
