import type { DeadLetter, DeadLetterFilter, DeadLetterStoreClient } from '@strandline/core';
import type { GroupsConfig } from '../config/groups.js';
import { pages } from '../support/pages.js';
import { isSameKey } from '../support/short-key.js';
import { refusal } from './plans/plan.js';

/** Dead letters that are read at a time. Few of them may belong to the group. */
const SCAN = 1_000;

/**
 * The dead letters of one group. The table does not store groups, so that `groups.by` can change and be any function. They are
 * found by reading the dead letters that the rest of the filter selects, and changed by their ids: a key can have several groups.
 */
export class GroupLetters {
  readonly #client: DeadLetterStoreClient;
  readonly #pipeline: string;
  readonly #group: string;
  readonly #nameOf: GroupsConfig['nameOf'];

  /** Throws `PIPELINE_CONTROL`. */
  constructor(
    client: DeadLetterStoreClient,
    pipeline: string,
    groups: GroupsConfig | undefined,
    group: string,
  ) {
    if (groups === undefined)
      throw refusal(
        `The pipeline ${pipeline} has no groups.`,
        'Select the dead letters by key, or add groups to its config.',
      );
    checkGroupName(group);
    this.#client = client;
    this.#pipeline = pipeline;
    this.#group = group;
    this.#nameOf = groups.nameOf;
  }

  async list(filter: DeadLetterFilter, after: string | null, limit: number): Promise<readonly DeadLetter[]> {
    for await (const page of this.scan(filter, after)) if (page.length > 0) return page.slice(0, limit);
    return [];
  }

  async *scan(filter: DeadLetterFilter, first: string | null): AsyncGenerator<readonly DeadLetter[]> {
    for await (const page of pages(
      (after) => this.#client.list(this.#pipeline, filter, { after, limit: SCAN }),
      first,
    ))
      yield page.filter(({ event }) => isSameKey(this.#nameOf(event), this.#group));
  }
}

/** Throws `PIPELINE_CONTROL`. */
export function checkGroupName(group: unknown): void {
  if (typeof group !== 'string')
    throw refusal('The name of the group is missing, or is not a string.', "Pass it as in { group: '42' }.");
}
