import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { NpmPackages } from '@strandline/test-kit';
import { StrandlineCommand } from '../../shared/strandline-command.js';

export const root = path.resolve(import.meta.dirname, '..', '..', '..', '..');
export const { version } = JSON.parse(readFileSync(path.join(root, 'package.json'), 'utf8')) as {
  version: string;
};
/** Milliseconds for a test that installs packages. */
export const INSTALL_TIMEOUT = 600_000;

/** Package managers, compilers and bundlers, as a user has them. */
export const tools = new NpmPackages({
  source: path.join(import.meta.dirname, 'tools'),
  cache: path.join(root, '.cache', 'package-tools'),
});

type Environment = Readonly<Record<string, string>>;

/** A user's empty project outside the checkout, from which none of our node_modules can be resolved. */
export class Project implements AsyncDisposable {
  readonly path = mkdtempSync(path.join(tmpdir(), 'strandline project-'));
  readonly strandline = this.file('node_modules/.bin/strandline');
  readonly #started: StrandlineCommand[] = [];

  constructor() {
    this.write('package.json', '{ "private": true }');
  }

  file(name: string): string {
    return path.join(this.path, name);
  }

  read(name: string): string {
    return readFileSync(this.file(name), 'utf8');
  }

  write(name: string, text: string): void {
    writeFileSync(this.file(name), text);
  }

  start(program: string, args: readonly string[], env: Environment = {}): StrandlineCommand {
    const command = new StrandlineCommand(this.path, args, {
      program: [program],
      env: { NODE_PATH: undefined, NODE_ENV: undefined, ...env },
    });
    this.#started.push(command);
    return command;
  }

  /** Runs a program to its end. Throws with its output if it fails. */
  async run(program: string, args: readonly string[], env: Environment = {}): Promise<StrandlineCommand> {
    const command = this.start(program, args, env);
    if ((await command.exitCode()) !== 0)
      throw new Error(`${program} ${args.join(' ')} failed:\n${command.stdout}${command.stderr}`);
    return command;
  }

  async npmInstall(specs: readonly string[]): Promise<void> {
    await this.run('npm', ['install', '--prefer-offline', '--no-audit', '--no-fund', ...specs]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const command of this.#started) if (command.child.exitCode === null) await command.kill();
    rmSync(this.path, { recursive: true });
  }
}
