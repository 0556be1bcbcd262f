import { execFileSync } from 'node:child_process';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { startPostgres, type PostgresServer } from '@strandline/servers';

/** The defaults of the settings that test servers raise. */
export const STOCK = { max_replication_slots: '10', max_wal_senders: '10', max_connections: '100' };

/** The data folders of a test's servers, by name. Declare it before the servers, so that it outlives them. */
export class Cluster implements Disposable {
  readonly #folder = mkdtempSync(path.join(tmpdir(), 'strandline-failover-'));
  readonly #version: string | undefined;

  constructor(version?: string) {
    this.#version = version;
    chmodSync(this.#folder, 0o755);
  }

  start(name: string, settings: Record<string, string> = {}, port?: number): Promise<PostgresServer> {
    return startPostgres({
      exclusive: true,
      origin: 'local',
      persistTo: this.path(name),
      settings: { ...STOCK, ...settings },
      ...(port !== undefined && { port }),
      ...(this.#version !== undefined && { version: this.#version }),
    });
  }

  path(...names: string[]): string {
    return path.join(this.#folder, ...names);
  }

  /** Copies a stopped server. Keeps the owner, which is another user when the tests run as root. */
  copy(from: string, to: string): void {
    execFileSync('cp', ['-a', this.path(from), this.path(to)]);
  }

  /** Gives a stopped server the data of a copy. */
  replaceData(server: string, copy: string): void {
    rmSync(this.path(server, 'data'), { recursive: true });
    execFileSync('cp', ['-a', this.path(copy, 'data'), this.path(server, 'data')]);
  }

  copyAsStandby(from: string, to: string): void {
    this.copy(from, to);
    writeFileSync(this.path(to, 'data', 'standby.signal'), '');
  }

  /** A base backup has no slots, and neither has a standby before version 17. */
  removeSlot(server: string, slot: string): void {
    rmSync(this.path(server, 'data', 'pg_replslot', slot), { recursive: true });
  }

  [Symbol.dispose](): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
