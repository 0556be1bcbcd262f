import type { DueWitnesses, Witness, Witnesses } from '@strandline/core';

/** The witnesses of one call in a thread. The main thread has chosen those that are due, and is told of each new one. */
export class CallWitnesses implements Witnesses {
  #due: DueWitnesses;
  readonly #send: Witnesses['add'];

  constructor(due: DueWitnesses, send: Witnesses['add']) {
    this.#due = due;
    this.#send = send;
  }

  due(): DueWitnesses {
    return this.#due;
  }

  /** A route makes several transactions of one batch, and each must find the one before. */
  add(witness: Witness, checked: DueWitnesses): void {
    const isReplaced = (one: Witness): boolean =>
      witness.kind === 'applied' && one.kind !== 'late' && checked.witnesses.includes(one);
    const { key, witnesses } = this.#due;
    this.#due = { key, witnesses: [...witnesses.filter((one) => !isReplaced(one)), witness] };
    this.#send(witness, checked);
  }
}
