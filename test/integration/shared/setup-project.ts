import { readFileSync, writeFileSync } from 'node:fs';
import { waitUntil } from '@strandline/test-kit';
import { onTestFinished } from 'vitest';
import { InitFolder } from './init-folder.js';
import { CONFIG } from './strandline-command.js';

export const OUTBOX_TABLE =
  'create table outbox (id bigint primary key, k varchar(20) not null, payload json)';
export const OUTBOX = { table: 'outbox', id: 'id', key: 'k', payload: 'payload' };

/** @param parts such as `username`, `port` or `pathname` */
export function urlWith(url: string, parts: Partial<URL>): string {
  return Object.assign(new URL(url), parts).href;
}

export function loginAs(url: string, username: string): string {
  return urlWith(url, { username, password: 'secret' });
}

/** A project that is removed when the test ends. */
export class SetupProject extends InitFolder {
  constructor() {
    super();
    onTestFinished(() => this[Symbol.asyncDispose]());
  }

  /** `init --apply` for the table `outbox`. */
  init(admin: string, ...flags: string[]): ReturnType<InitFolder['runInit']> {
    return this.runInit('--url', admin, '--apply', '--table', 'outbox', '--key', 'k', ...flags);
  }

  /** Writes a config with a pipeline for each entry. `options` is source text, and may replace the handler. */
  configure(kind: string, sources: Readonly<Record<string, object>>, options = ''): void {
    const pipelines = Object.entries(sources).map(
      ([name, source]) => `definePipeline({ name: '${name}',
        source: ${kind}({ url: env('STRANDLINE_DATABASE_URL'), ...${JSON.stringify({ outbox: OUTBOX, ...source })} }),
        offsets: fileOffsets({ directory: ${JSON.stringify(this.offsetsDirectory)} }), handle() {}, ${options} })`,
    );
    writeFileSync(
      this.folder.file(CONFIG),
      `import { createPool } from 'mysql2/promise';
      import { definePipeline, env, fileOffsets, inbox, ${kind} } from 'strandline';
      export default [${pipelines.join()}];`,
    );
  }

  /** Changes the config's file, as its user would. */
  rewrite(text: string, replacement: string): void {
    const file = this.folder.file(CONFIG);
    writeFileSync(file, readFileSync(file, 'utf8').replace(text, replacement));
  }

  /** Whether `run` gets ready. It is stopped afterwards. */
  async starts(env: Record<string, string>): Promise<boolean> {
    const command = this.folder.start(['run'], { env });
    const isReady = (): boolean => command.stderr.includes('ready: ');
    await waitUntil('it is ready or has ended', () => command.child.exitCode !== null || isReady());
    command.child.kill('SIGTERM');
    await command.exitCode();
    return isReady();
  }
}
