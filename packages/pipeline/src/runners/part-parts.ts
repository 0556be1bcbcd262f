import type { Places } from '@strandline/core';
import type { Happenings } from '../telemetry/key-history.js';
import type { SharedWindow } from '../engine/shared-window.js';

/** What a pipeline over one partition shares with those over the others, which are one pipeline to everybody else. */
export interface PartParts {
  readonly partition: number;
  /** What may run at once in this process, of all parts. */
  readonly places: Places;
  readonly window: SharedWindow;
  readonly happenings: Happenings;
  /** Released keys of all parts that are worked off. */
  readonly releases: { count: number };
  /** Whether the whole has worked before: what can come right is waited for then, also by a part that has just begun. */
  hasWorked(): boolean;
  /** Its state has changed. */
  changed(): void;
}
