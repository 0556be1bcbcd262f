import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { expectFirstPipeline } from './package/first-pipeline.js';
import { expectFirstStepsOnMysql, expectManualWorks } from './package/getting-started.js';
import { INSTALL_TIMEOUT, Project, version } from './package/project.js';
import { copyInstallation, INSTALL_LOG } from './package/tarballs.js';

let project: Project;

beforeAll(async () => {
  project = new Project();
  await copyInstallation(project);
}, INSTALL_TIMEOUT);
afterAll(() => project[Symbol.asyncDispose]());

describe('the tarballs, installed with npm', { timeout: INSTALL_TIMEOUT }, () => {
  test('ask the registry for none of our names, and install without an engine warning', () => {
    const installLog = project.read(INSTALL_LOG);
    expect(installLog).not.toContain('EBADENGINE');
    const lookups = (installLog.match(/https?:\/\/\S+/g) ?? []).map((url) => new URL(url).pathname).join();
    expect(lookups).toContain('mysql2');
    expect(lookups).not.toContain('strandline');
  });

  test.each(['strandline', '@strandline/outbox'])('%s has its README and LICENSE', (name) => {
    expect(project.read(`node_modules/${name}/README.md`).toLowerCase()).toMatch(`# ${name}\n`);
    expect(project.read(`node_modules/${name}/LICENSE`)).toContain('Apache License');
  });

  test('deliver a Postgres outbox in order, with Redis offsets, the console and threads', async () => {
    expect((await project.run(project.strandline, ['--version'])).stdout).toBe(`${version}\n`);
    await expectFirstPipeline(project);
  });

  test('work as the manual says, from first steps to a replay and a dropped slot', async () => {
    await expectManualWorks(project);
  });

  test("accept the manual's first table on MySQL", async () => {
    await expectFirstStepsOnMysql(project);
  });
});
