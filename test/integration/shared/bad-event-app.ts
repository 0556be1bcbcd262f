import { waitUntil } from '@strandline/test-kit';
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import type { DeadLetter, Pipeline, StrandlineError } from 'strandline';
import { expect } from 'vitest';
import { CommandFolder, CONFIG, type Answered } from './strandline-command.js';

/** JavaScript expressions for the config file. */
export interface AppOptions {
  readonly source: string;
  readonly deadLetters: string;
}

/** One pipeline over its restarts, with a config file that the CLI can use in between. */
export class BadEventApp implements AsyncDisposable {
  readonly #folder = new CommandFolder();

  constructor({ source, deadLetters }: AppOptions) {
    const file = (name: string): string => JSON.stringify(this.#folder.file(name));
    writeFileSync(this.#folder.file('handled'), '');
    writeFileSync(
      this.#folder.file(CONFIG),
      `import { appendFileSync } from 'node:fs';
      import { deadLetters, definePipeline, fileOffsets, kafka, mysql, postgres } from 'strandline';
      const log = { debug() {}, info() {}, warn() {}, error() {}, child: () => log };
      export const define = () => definePipeline({
        name: 'orders',
        log,
        source: ${source},
        offsets: fileOffsets({ directory: ${file('offsets')} }),
        deadLetters: deadLetters(${deadLetters}),
        onUndeliverable: 'stop',
        handle: ({ id }) => appendFileSync(${file('handled')}, id + '\\n'),
      });
      export default define();`,
    );
  }

  get handled(): string[] {
    return readFileSync(this.#folder.file('handled'), 'utf8').split('\n').slice(0, -1);
  }

  async use<T>(work: (pipeline: Pipeline) => Promise<T>): Promise<T> {
    const { define } = (await import(this.#folder.file(CONFIG))) as { define: () => Pipeline };
    await using pipeline = define();
    return await work(pipeline);
  }

  runUntil(ids: readonly string[]): Promise<void> {
    return this.use(async (pipeline) => {
      await pipeline.start();
      await Promise.race([
        pipeline.finished,
        waitUntil('the events are handled', () => ids.every((id) => this.handled.includes(id))),
      ]);
    });
  }

  runUntilError(): Promise<StrandlineError> {
    return this.use((pipeline) =>
      Promise.all([pipeline.start(), pipeline.finished]).then(
        () => expect.fail('the pipeline did not fail'),
        (error: unknown) => error as StrandlineError,
      ),
    );
  }

  /** Confirms the command that an error prints, split into arguments by a real shell. `skip` leaves out its --dead-letter. */
  follow({ message }: StrandlineError, choice: 'skip' | 'dead-letter'): Promise<Answered> {
    const printed = /`(strandline offsets skip .*)`/.exec(message)?.[1] ?? expect.fail(message);
    if (choice === 'dead-letter') expect(printed).toContain('--dead-letter');
    const command = `${choice === 'skip' ? printed.replace(' --dead-letter', '') : printed} --yes`;
    const words = execFileSync('sh', ['-c', `printf '%s\\n' ${command}`], { encoding: 'utf8' });
    return this.#folder.ask(words.split('\n').slice(1, -1));
  }

  letters(): Promise<readonly DeadLetter[]> {
    return this.use(async ({ deadLetters }) => (await deadLetters?.list()) ?? []);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#folder[Symbol.asyncDispose]();
  }
}
