import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { ROOT } from '../src/programs.js';

/** A git repository inside this one, so that its files can import vitest. */
export class SampleRepository implements Disposable {
  readonly root: string;

  constructor(files: Readonly<Record<string, string>>) {
    mkdirSync(path.join(ROOT, '.cache'), { recursive: true });
    this.root = mkdtempSync(path.join(ROOT, '.cache', 'sample-'));
    this.git('init');
    const all = { '.gitignore': '.cache\nnode_modules\n', 'test/times.json': '{}', ...files };
    for (const [name, text] of Object.entries(all)) this.write(name, text);
  }

  write(name: string, text = ''): void {
    mkdirSync(path.dirname(path.join(this.root, name)), { recursive: true });
    writeFileSync(path.join(this.root, name), text);
  }

  commit(): void {
    this.git('add', '--all');
    this.git('-c', 'user.name=Test', '-c', 'user.email=test@example.com', 'commit', '--message=Sample');
  }

  git(...args: string[]): void {
    execFileSync('git', args, { cwd: this.root, env: { PATH: process.env['PATH'] }, stdio: 'pipe' });
  }

  [Symbol.dispose](): void {
    rmSync(this.root, { recursive: true, maxRetries: 5 });
  }
}
