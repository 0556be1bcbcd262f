/** Each is loaded when it is played, so that those of delivery run in a tree without the packages `recovery` and `pipeline`. */
export const simulations = {
  delivery: async () => (await import('./delivery.js')).delivery,
  environments: async () => (await import('./environments/environments.js')).environments,
  bursts: async () => (await import('./delivery.js')).bursts,
  overflow: async () => (await import('./delivery.js')).overflow,
  groups: async () => (await import('./delivery.js')).groups,
  waits: async () => (await import('./delivery.js')).waits,
  recovery: async () => (await import('./recovery/recovery.js')).recovery,
  stories: async () => (await import('./recovery/recovery.js')).stories,
  projections: async () => (await import('./projections/projections.js')).projections,
  restores: async () => (await import('./restores/restores.js')).restores,
} as const;

export type SimulationName = keyof typeof simulations;

export function isSimulationName(name: string | undefined): name is SimulationName {
  return name !== undefined && Object.hasOwn(simulations, name);
}
