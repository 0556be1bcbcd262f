import path from 'node:path';
import type { Project } from './project.js';

const SPEC = `
  import { insertEvent } from '@strandline/outbox';
  import { readFile, writeFile } from 'node:fs/promises';
  import { pathToFileURL } from 'node:url';
  import { PermanentError } from 'strandline';
  import { runPipeline } from 'strandline/testing';
  import { deliver } from './every-source';

  test('runPipeline', async () => {
    const { handled, failed, blocked } = await runPipeline(
      { handle: (event) => { if (event.type === 'bad') throw new PermanentError('bad'); } },
      [{ key: 'a', type: 'bad' }, { key: 'a' }, { key: 'b' }],
    );
    expect([handled.length, blocked.length]).toEqual([1, 1]);
    expect(failed[0].error).toBeInstanceOf(PermanentError);
    expect(insertEvent).toBeInstanceOf(Function);
  });

  test("an error from Node's own realm is an error", async () => {
    const seen: unknown[] = [];
    const write = (fields: { err?: { code?: string } }) => void seen.push(fields.err?.code);
    const log = { debug: write, info: write, warn: write, error: write, child: () => log };
    await runPipeline({ log, retry: { attempts: 1 }, handle: () => readFile('missing') }, [{}]);
    expect(seen).toContain('ENOENT');
  });

  test('threads', async () => {
    await writeFile('rejects.js', "module.exports = () => { throw new (require('strandline').PermanentError)('no'); };");
    const { failed } = await runPipeline({ threads: 1, handle: pathToFileURL('rejects.js') }, [{}]);
    expect(failed[0].error).toBeInstanceOf(PermanentError);
  }, 60_000);

  if (process.env.SERVERS)
    test('real servers', async () => {
      await writeFile('result.json', JSON.stringify(await deliver(JSON.parse(process.env.SERVERS!))));
    }, 120_000);`;

/** Writes a spec and the configuration of `nest new`, with the tools taken from the `modules` folder. */
export function writeJestProject(project: Project, modules: string): void {
  project.write('app.spec.ts', SPEC);
  const compilerOptions = {
    module: 'commonjs',
    target: 'ES2021',
    strictNullChecks: true,
    skipLibCheck: true,
    // Another test checks the types, which would take most of this one's time.
    isolatedModules: true,
  };
  project.write('tsconfig.spec.json', JSON.stringify({ compilerOptions }));
  const config = {
    moduleFileExtensions: ['js', 'json', 'ts'],
    testRegex: '.*\\.spec\\.ts$',
    transform: { '^.+\\.(t|j)s$': [path.join(modules, 'ts-jest'), { tsconfig: 'tsconfig.spec.json' }] },
    testEnvironment: 'node',
    cacheDirectory: project.file('jest-cache'),
  };
  project.write('jest.config.json', JSON.stringify(config));
}
