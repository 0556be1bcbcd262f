import { readFileSync, writeFileSync } from 'node:fs';
import { parseEnv } from 'node:util';
import { TestLog, waitUntil, withOption, withoutDefaults } from '@strandline/test-kit';
import type { OutboxEvent, Pipeline } from 'strandline';
import { expect } from 'vitest';
import { loadConfig } from '../../../packages/cli/src/config/load-config.js';
import { CommandFolder, CONFIG, type Answered } from './strandline-command.js';

/** How a loaded config reaches the folder that wrote it, by its path. */
const folders = new Map<string, InitFolder>();
Object.assign(globalThis, { initFolders: folders });

/**
 * A folder in which `strandline init` has run. Commands use the config as `init` wrote it. Pipelines run in this process,
 * from a copy whose handler records each event.
 */
export class InitFolder implements AsyncDisposable {
  readonly folder = new CommandFolder();
  readonly log = new TestLog();
  readonly handled: OutboxEvent[] = [];
  readonly offsetsDirectory = this.folder.file('offsets');
  /** Whether the handler fails permanently for an event. */
  fails: (event: OutboxEvent) => boolean = () => false;
  /** An expression for this object, in the config. */
  protected readonly self = `globalThis.initFolders.get(${JSON.stringify(this.folder.file(''))})`;
  readonly #out: string;
  readonly #pipelines: Pipeline[] = [];
  #config: string | null = null;
  #copies = 0;

  /** @param out the config's file name, whose extension selects the language */
  constructor(out = CONFIG) {
    this.#out = out;
    folders.set(this.folder.file(''), this);
  }

  /** The variables that `init --apply` has written. */
  get variables(): Record<string, string> {
    return parseEnv(readFileSync(this.folder.file('.env.strandline'), 'utf8')) as Record<string, string>;
  }

  /** Of the role that `init --apply` has created. */
  get url(): string {
    return this.variables['STRANDLINE_DATABASE_URL'] ?? '';
  }

  get database(): string {
    return new URL(this.url).pathname.slice(1);
  }

  /** Runs `init`, which may fail. Earlier edits are dropped. */
  runInit(...flags: readonly string[]): Promise<Answered> {
    this.#config = null;
    return this.folder.ask([
      'init',
      '--out',
      this.#out,
      '--offsets-directory',
      this.offsetsDirectory,
      ...flags,
    ]);
  }

  /** Runs a command with the config and the role that `init` has set up. */
  command(...args: readonly string[]): Promise<Answered> {
    return this.folder.ask(args, this.variables);
  }

  /** Changes the config of the pipelines that are defined afterwards. */
  edit(pattern: string | RegExp, replacement: string): void {
    this.#config = withOption(this.#config ?? this.#recordingConfig(), pattern, this.database).replace(
      pattern,
      replacement,
    );
  }

  /** Rewrites the config as the `init` of 0.5.0 had it. Earlier edits are dropped. */
  dropDefaults(): void {
    const file = this.folder.file(this.#out);
    this.#config = null;
    writeFileSync(file, withoutDefaults(readFileSync(file, 'utf8'), this.database));
  }

  async define(): Promise<Pipeline> {
    const [pipeline = expect.fail('The config has no pipeline.')] = await loadConfig(this.copyConfig());
    pipeline.finished.catch(() => undefined);
    this.#pipelines.push(pipeline);
    return pipeline;
  }

  async start(): Promise<Pipeline> {
    const pipeline = await this.define();
    await pipeline.start();
    return pipeline;
  }

  async stop(): Promise<void> {
    for (const pipeline of this.#pipelines.splice(0)) await pipeline.stop();
  }

  async untilHandled(count: number): Promise<void> {
    await waitUntil(`${String(count)} events are handled`, () => this.handled.length >= count);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    folders.delete(this.folder.file(''));
    await this.folder[Symbol.asyncDispose]();
  }

  /** Writes the edited config under a new name, because a module is loaded only once. */
  protected copyConfig(): string {
    this.#copies += 1;
    const file = this.folder.file(`copy-${String(this.#copies)}-${this.#out}`);
    writeFileSync(file, this.#config ?? this.#recordingConfig());
    return file;
  }

  #recordingConfig(): string {
    const { self } = this;
    const handler = `if (${self}.fails(event)) throw new PermanentError('refused'); ${self}.handled.push(event);`;
    let text = readFileSync(this.folder.file(this.#out), 'utf8');
    text = replaced(text, /env\('STRANDLINE_DATABASE_URL'\)/g, `${self}.url`);
    text = replaced(text, 'handle(event', `log: ${self}.log, $&`);
    text = replaced(text, 'import {', '$& PermanentError,');
    return replaced(text, /ctx\.log\.info\(.*\);/, handler);
  }
}

function replaced(text: string, pattern: string | RegExp, replacement: string): string {
  expect(text).toMatch(pattern);
  return text.replace(pattern, replacement);
}
