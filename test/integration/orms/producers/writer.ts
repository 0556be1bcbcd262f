import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { Tool } from '@strandline/servers';
import type { DatabaseKind } from '@strandline/test-kit';

export interface Content {
  readonly payload: unknown;
  readonly headers: unknown;
}

/** A process of a `Program`. */
export class Writer implements AsyncDisposable {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #answers: AsyncIterator<string, undefined>;
  readonly #closed: Promise<unknown>;
  #complaints = '';

  constructor(tool: Tool, kind: DatabaseKind, url: string) {
    const { hostname, port, pathname, username, password } = new URL(url);
    const login = [pathname.slice(1), username, password].map((part) => decodeURIComponent(part));
    const { file, args } = tool.program([kind, hostname, port, ...login]);
    this.#child = spawn(file, args, { env: { ...process.env, ...tool.env } });
    this.#closed = new Promise((resolve) => this.#child.on('close', resolve));
    this.#child.on('error', (error) => (this.#complaints += error.message));
    this.#child.stderr.on('data', (chunk) => (this.#complaints += String(chunk)));
    // A program that has ended takes no input. `write` then reports its complaints, which say more than EPIPE.
    this.#child.stdin.on('error', () => undefined);
    this.#answers = createInterface(this.#child.stdout)[Symbol.asyncIterator]();
  }

  /** Runs the snippet once for each event. Rejects with the program's error output unless all of them commit. */
  async write(events: readonly Content[]): Promise<void> {
    for (const { payload, headers } of events)
      this.#child.stdin.write(`${JSON.stringify(payload)}\t${JSON.stringify(headers)}\n`);
    for (let left = events.length; left > 0; left -= 1) {
      const { value } = await this.#answers.next();
      if (value === 'committed') continue;
      if (value === undefined) await this.#closed;
      throw new Error(`The program failed: ${value ?? ''}\n${this.#complaints}`);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#closed;
  }
}
