import type { Offset } from '@strandline/core';
import { rowsOf, testOutbox, waitUntil, type DatabaseKind, type TestOutbox } from '@strandline/test-kit';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileOffsets } from 'strandline';
import { expect } from 'vitest';
import type { Release } from '../shared/releases.js';
import { CommandFolder, CONFIG, type StrandlineCommand } from '../shared/strandline-command.js';

/** An owner takes a killed run over after its heartbeat has expired, and three checks have missed it. */
const TAKE_OVER = { deadlineMs: 120_000, everyMs: 100 };

/** It sends its own process SIGINT during the event INTERRUPT_AT, and never finishes the event HANG_AT. */
const HANDLERS = `
  onReplayStart({ key = '*' }) { appendFileSync(CALLS, key + ' cleared\\n'); },
  async handle({ key, id, position }) {
    if (id === process.env.HANG_AT) await new Promise(() => console.error('hanging'));
    if (id === process.env.INTERRUPT_AT)
      await new Promise((resolve) => {
        process.once('SIGINT', () => setImmediate(resolve));
        process.kill(process.pid, 'SIGINT');
      });
    appendFileSync(CALLS, [key, id, position].join(' ') + '\\n');
  },`;

/**
 * One config, which the installed 0.7.0 and the working tree both run. Its projection counts: a key's row has each event that
 * the handler was given since the hook cleared it, so an event that is lost or repeated shows.
 */
export class CountingProject implements AsyncDisposable {
  readonly #folder = new CommandFolder();
  readonly #outbox: TestOutbox;
  readonly #modules: string;

  private constructor(outbox: TestOutbox, modules: string) {
    this.#outbox = outbox;
    this.#modules = modules;
  }

  /** @param modules the `node_modules` of a project that has installed 0.7.0 */
  static async create(kind: DatabaseKind, modules: string, hasDefaults: boolean): Promise<CountingProject> {
    const project = new CountingProject(await testOutbox(kind), modules);
    const [folder, { url }] = [project.#folder, project.#outbox];
    const source = {
      url,
      outbox: { table: 'outbox', id: 'id', key: 'key', payload: 'payload' },
      start: 'now',
    };
    const dialect = kind === 'postgres' ? 'postgres' : 'mysql';
    const config = `import { appendFileSync } from 'node:fs';
import { deadLetters, definePipeline, fileOffsets, ${dialect} } from 'strandline';
const CALLS = ${JSON.stringify(folder.file('calls'))};
export default definePipeline({
  name: '${new URL(url).pathname.slice(1)}',
  source: ${dialect}(${JSON.stringify(source)}),
  offsets: fileOffsets({ directory: ${JSON.stringify(folder.file('offsets'))} }),
  ${hasDefaults ? "defaults: '0.7'," : `deadLetters: deadLetters(${JSON.stringify({ [dialect]: { url } })}), history: {},`}
  concurrency: 1,${HANDLERS}
});`;
    mkdirSync(folder.file('0.7.0'));
    // Without its own package.json, the config would import the enclosing package, which is the working tree's.
    writeFileSync(folder.file('0.7.0/package.json'), '{}');
    symlinkSync(modules, folder.file('0.7.0/node_modules'));
    for (const file of [CONFIG, `0.7.0/${CONFIG}`]) writeFileSync(folder.file(file), config);
    writeFileSync(folder.file('calls'), '');
    return project;
  }

  start(release: Release, args: readonly string[], env: Record<string, string> = {}): StrandlineCommand {
    if (release === 'current') return this.#folder.start([...args, '--config', CONFIG], { env });
    const program = [process.execPath, '--no-opt', path.join(this.#modules, '.bin', 'strandline')] as const;
    return this.#folder.start([...args, '--config', `0.7.0/${CONFIG}`], { env, program });
  }

  /** Runs a command of the working tree, which must succeed, and returns what it has printed. */
  async succeed(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.#folder.ask(args);
    expect(code, stdout + stderr).toBe(0);
    return stdout + stderr;
  }

  /** The step of the upgrade for a pipeline that has run without `defaults`. */
  async setUp(): Promise<void> {
    await this.succeed('setup', '--url', this.#outbox.url);
  }

  async owner(release: Release): Promise<StrandlineCommand> {
    const owner = this.start(release, ['run']);
    await owner.says('ready: running');
    return owner;
  }

  /** Has an owner handle a new event of each of these keys, and stops it. */
  async deliver(release: Release, ...keys: string[]): Promise<void> {
    const owner = await this.owner(release);
    await this.write(...keys);
    owner.child.kill('SIGTERM');
    expect(await owner.exitCode(), owner.stderr).toBe(0);
  }

  /** Resolves when a new event of each of these keys is in the projection. */
  async write(...keys: string[]): Promise<void> {
    const ids = await this.insert(...keys);
    const isApplied = (id: string, index: number): boolean =>
      this.row(keys[index] ?? '').includes(Number(id));
    await waitUntil('the new events are applied', () => ids.every(isApplied), TAKE_OVER);
  }

  insert(...keys: string[]): Promise<string[]> {
    return this.#outbox.insert(rowsOf(...keys));
  }

  /** Stops a run with SIGINT. It finishes the call for this event. */
  async interrupt(release: Release, args: readonly string[], id: number): Promise<void> {
    const run = this.start(release, args, { INTERRUPT_AT: String(id) });
    expect(await run.exitCode(), run.stderr).toBe(3);
  }

  /** Kills a run before this event takes effect, once it has saved the preceding one. A replay would otherwise repeat that. */
  async kill(release: Release, args: readonly string[], id: number): Promise<void> {
    const run = this.start(release, args, { HANG_AT: String(id) });
    await run.says('hanging');
    const saved = this.positionOf(id - 1);
    await waitUntil('its progress is saved', async () =>
      (await this.#runs()).some(({ watermark }) => watermark === saved),
    );
    await run.kill();
  }

  async untilUnfinished(count: number): Promise<void> {
    const isLeft = async (): Promise<boolean> => (await this.#runs()).length === count;
    await waitUntil(`${String(count)} runs are unfinished`, isLeft, TAKE_OVER);
  }

  row(key: string): number[] {
    const calls = this.#calls().filter(([own]) => own === key || own === '*');
    return calls.slice(calls.findLastIndex(([, id]) => id === 'cleared') + 1).map(([, id]) => Number(id));
  }

  /** The keys that the hook was called for. `*` stands for all. */
  cleared(): string[] {
    return this.#calls().flatMap(([key = '', id]) => (id === 'cleared' ? [key] : []));
  }

  /** The single keys that unfinished runs hold. */
  async heldKeys(): Promise<string[]> {
    const { stdout } = await this.#folder.ask(['keys', 'list', '--json']);
    const { held } = JSON.parse(stdout) as { held: { key: string }[] };
    return held.flatMap(({ key }) => key.split(':')[2] ?? []);
  }

  positionOf(id: number): string {
    const call = this.#calls().find(([, own]) => own === String(id));
    return call?.slice(2).join(' ') ?? expect.fail('The event was not handled.');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#folder[Symbol.asyncDispose]();
    await this.#outbox[Symbol.asyncDispose]();
  }

  #calls(): string[][] {
    const lines = readFileSync(this.#folder.file('calls'), 'utf8').split('\n').slice(0, -1);
    return lines.map((line) => line.split(' '));
  }

  /** The offsets of the unfinished replays and rebuilds. */
  async #runs(): Promise<Offset[]> {
    const offsets = fileOffsets({ directory: this.#folder.file('offsets') });
    try {
      return (await offsets.list())
        .map(({ offset }) => offset)
        .filter(({ identity }) => 'replay' in identity);
    } finally {
      await offsets.close();
    }
  }
}
