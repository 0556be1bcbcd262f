/** What the team and its operator did, and what failing commands printed. */
export class Transcript {
  readonly #began = Date.now();
  readonly #lines: string[] = [];

  note(text: string): void {
    const seconds = ((Date.now() - this.#began) / 1000).toFixed(0);
    this.#lines.push(`${seconds.padStart(4)}s ${text}`);
  }

  quote(text: string): void {
    for (const line of text.split('\n')) if (line.trim() !== '') this.#lines.push(`        | ${line}`);
  }

  toString(): string {
    return this.#lines.join('\n');
  }
}
