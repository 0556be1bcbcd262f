import type { Scenario } from '../scenario.js';

/** Schedules with groups that have failed before. */
export const found: readonly { readonly name: string; readonly scenario: Scenario }[] = [];
