import { nodeProgram } from '@strandline/servers';
import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { BIN, CommandFolder } from '../shared/strandline-command.js';

async function status(version: string): Promise<[number | null, string]> {
  await using folder = new CommandFolder();
  writeFileSync(folder.file('strandline.yaml'), 'name: shop\n');
  const command = folder.start(['status'], { program: [await nodeProgram(version), BIN] });
  return [await command.exitCode(), command.stderr];
}

test.each(['10', '20', '24'])('Node %s gets one line that names the version to install', async (version) => {
  expect(await status(version)).toEqual([
    2,
    expect.stringMatching(
      /^strandline: CLI_NODE_VERSION: Node [\d.]+ cannot run Strandline\. Install Node 26 or newer\.\n$/,
    ),
  ]);
});

test('Node 26 is not refused, and reads the config', async () => {
  const [, stderr] = await status('26');
  expect(stderr).toMatch(/strandline\.yaml[^]*source/);
});
