import { PLAIN_SETUP, type Fate, type RecoveryScenario, type Setup } from '../scenario.js';

type Steps = Partial<Pick<RecoveryScenario, 'commits' | 'faults' | 'commands'>>;

export function scenario(
  seed: number,
  setup: Pick<Setup, 'log'> & Partial<Setup>,
  steps: Steps,
): RecoveryScenario {
  return { seed, setup: { ...PLAIN_SETUP, ...setup }, commits: [], faults: [], commands: [], ...steps };
}

/** @param keys one letter for each row. A capital is a row that fails until it is retried. */
export function commit(at: number, keys: string): RecoveryScenario['commits'][number] {
  const fateOf = (key: string): Fate => (key === key.toLowerCase() ? 'ok' : 'flaky');
  return { at, rows: keys.split('').map((key) => ({ key: key.toLowerCase(), fate: fateOf(key) })) };
}

export interface Found {
  readonly name: string;
  readonly scenario: RecoveryScenario;
}
