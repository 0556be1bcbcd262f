import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import type { TestOutbox } from '@strandline/test-kit';
import type { PostgresOptions } from 'strandline';
import { expect } from 'vitest';
import { CommandFolder, CONFIG, type Answered, type StrandlineCommand } from './strandline-command.js';

/** A folder with the config of a pipeline named `orders`, which runs in a child process and saves its offset in files. */
export class CliShop implements AsyncDisposable {
  readonly folder = new CommandFolder();
  /** The output of every command so far. */
  answers = '';
  #run: StrandlineCommand | null = null;

  /** @param options the pipeline's other options and its handler, as JavaScript */
  constructor(
    readonly outbox: TestOutbox,
    options: string,
    onPostgres: PostgresOptions = {},
  ) {
    const choice = outbox.sourceChoice();
    const source =
      'mysql' in choice
        ? `mysql(${JSON.stringify(choice.mysql)})`
        : `postgres(${JSON.stringify({ ...choice.postgres, ...onPostgres })})`;
    writeFileSync(
      this.folder.file(CONFIG),
      `import { deadLetters, definePipeline, fileOffsets, mysql, PermanentError, postgres } from 'strandline';
      import { appendFileSync, existsSync } from 'node:fs';
      import { setTimeout as sleep } from 'node:timers/promises';
      export default definePipeline({
        name: 'orders',
        source: ${source},
        offsets: fileOffsets({ directory: 'offsets' }),
        ${options}
      });`,
    );
  }

  /** Inserts a row for each character, which is its key. */
  insert(keys: string, payload = '{}'): Promise<string[]> {
    return this.outbox.insert(keys.split('').map((key) => ({ key, payload })));
  }

  /** A file that the handler writes; empty if it has not yet. */
  read(name: string): string {
    const file = this.folder.file(name);
    return existsSync(file) ? readFileSync(file, 'utf8') : '';
  }

  lines(name: string, prefix: string): string[] {
    return this.read(name)
      .split('\n')
      .filter((line) => line.startsWith(prefix));
  }

  async start(): Promise<StrandlineCommand> {
    this.#run = this.folder.start(['run']);
    await this.#run.says('"msg":"ready: running orders"');
    return this.#run;
  }

  async stop(): Promise<void> {
    this.#run?.child.kill('SIGTERM');
    expect(await this.#run?.exitCode()).toBe(0);
  }

  async command(...args: string[]): Promise<Answered> {
    const answer = await this.folder.ask(args);
    this.answers += answer.stdout + answer.stderr;
    return answer;
  }

  /** The answer of a command that must succeed. */
  async json<T>(...args: string[]): Promise<T> {
    const { code, stdout, stderr } = await this.command(...args, '--json');
    expect(code, stderr).toBe(0);
    return JSON.parse(stdout) as T;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.folder[Symbol.asyncDispose]();
  }
}
