import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { expect, onTestFinished } from 'vitest';
import type { EnvironmentServer } from './environment-server.js';
import { CommandFolder, CONFIG, type Answered, type StrandlineCommand } from './strandline-command.js';

export interface ListedOffset {
  readonly name: string;
  readonly database: string | null;
  readonly server: string | null;
  readonly address: string | null;
  readonly savedAt: string;
}

/** One environment of the guide's config, with the restricted role. It ends with the test. */
export class Deployment {
  readonly #folder = new CommandFolder();
  readonly #kind: DatabaseKind;
  readonly #offsets: string;

  /** @param offsets the config's expression for its offset store */
  constructor(
    kind: DatabaseKind,
    public server: EnvironmentServer,
    readonly database: string,
    offsets: string,
  ) {
    this.#kind = kind;
    this.#offsets = offsets;
    this.configure();
    onTestFinished(() => this.#folder[Symbol.asyncDispose]());
  }

  get url(): string {
    return this.server.url(this.database, 'strandline');
  }

  configure(options = '', pipelines: readonly string[] = ['orders'], sourceOptions = ''): void {
    const source = this.#kind === 'postgres' ? 'postgres' : 'mysql';
    writeFileSync(
      this.#folder.file(CONFIG),
      `import { appendFileSync } from 'node:fs';
      import { definePipeline, env, fileOffsets, ${source}, redisOffsets } from 'strandline';
      export default ${JSON.stringify(pipelines)}.map((name) => definePipeline({
        name,
        source: ${source}({
          url: env('STRANDLINE_DATABASE_URL'),
          outbox: { table: 'outbox', id: 'id', key: 'aggregate_id', payload: 'payload' },
          ${sourceOptions}
        }),
        offsets: ${this.#offsets},
        handle: ({ payload }) => appendFileSync(name + '.txt', payload.cents + ' '),
        ${options} }));`,
    );
  }

  ask(command: string, url: string = this.url): Promise<Answered> {
    return this.#folder.ask(command.split(' '), { STRANDLINE_DATABASE_URL: url });
  }

  /** Expects success, and resolves with the output. */
  async does(command: string, url?: string): Promise<string> {
    const { code, stdout, stderr } = await this.ask(command, url);
    expect(code, stdout + stderr).toBe(0);
    return stdout;
  }

  setup(...flags: string[]): Promise<string> {
    return this.does(['setup', '--url', this.server.url(this.database), ...flags].join(' '));
  }

  /** As the administrator, because the role may not drop the publication. */
  destroy(): Promise<string> {
    return this.does('destroy --yes', this.server.url(this.database));
  }

  async offsets(): Promise<ListedOffset[]> {
    return (JSON.parse(await this.does('offsets list --json')) as { offsets: ListedOffset[] }).offsets;
  }

  async names(): Promise<string[]> {
    return (await this.offsets()).map(({ name }) => name);
  }

  /** Resolves when it is ready or has ended. */
  async run(): Promise<StrandlineCommand> {
    const command = this.#folder.start(['run'], { env: { STRANDLINE_DATABASE_URL: this.url } });
    await waitUntil(
      'it is ready or has ended',
      () => command.child.exitCode !== null || command.stderr.includes('ready: '),
    );
    return command;
  }

  async refusal(): Promise<string> {
    const command = await this.run();
    expect(command.child.exitCode, command.stderr).toBe(1);
    return command.stderr;
  }

  /** The amounts that the pipeline `orders` has handled. */
  get handled(): number[] {
    const file = this.#folder.file('orders.txt');
    return existsSync(file) ? readFileSync(file, 'utf8').trim().split(' ').map(Number) : [];
  }

  /** Writes an event, and waits for these processes to handle it. */
  async handles(amount: number, ...commands: StrandlineCommand[]): Promise<void> {
    for (const { child, stderr } of commands) expect(child.exitCode, stderr).toBeNull();
    await this.server.pay(this.database, amount);
    await waitUntil('the event is handled', () => this.handled.includes(amount));
  }

  async stop(command: StrandlineCommand): Promise<void> {
    command.child.kill('SIGTERM');
    await command.exitCode();
  }

  /** Runs until it has handled a new event. */
  async delivers(amount: number): Promise<void> {
    const command = await this.run();
    await this.handles(amount, command);
    await this.stop(command);
  }
}
