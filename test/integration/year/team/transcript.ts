/** What the team and its operator did, and what failing commands printed. */
export class Transcript {
  readonly #began = Date.now();
  readonly #lines: string[] = [];
  #lastQuoted = '';

  note(text: string): void {
    const seconds = ((Date.now() - this.#began) / 1000).toFixed(0);
    this.#lines.push(`${seconds.padStart(4)}s ${text}`);
  }

  /** Leaves out a text that was just quoted. */
  quote(text: string): void {
    const lines = text.split('\n');
    const quoted = lines.filter((line) => line.trim() !== '').map((line) => `        | ${line}`);
    this.#lines.push(...(text === this.#lastQuoted ? ['        | (the same)'] : quoted));
    this.#lastQuoted = text;
  }

  toString(): string {
    return this.#lines.join('\n');
  }
}
