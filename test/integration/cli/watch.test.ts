import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { BIN, CommandFolder } from '../shared/strandline-command.js';

/** Its call ends only after the drain has begun. */
const handler = (version: string) => `import 'server-only';
  export async function handle() {
    console.error('begins ${version}');
    await new Promise((resolve) => process.once('disconnect', resolve));
    console.error('ends ${version}');
  }`;

test.each(['ts', 'mjs'])(
  'run --watch drains at an edit of a .%s file, and outlasts errors',
  { timeout: 120_000 },
  async (extension) => {
    await using folder = new CommandFolder();
    const write = (name: string, text: string) => {
      writeFileSync(folder.file(`${name}.${extension}`), text);
    };
    write(
      'strandline.config',
      `import { definePipeline, memoryOffsets } from 'strandline';
    import { memorySource } from 'strandline/testing';
    import { handle } from './handler.${extension}';
    const source = memorySource();
    source.append({ key: 'a' });
    export default definePipeline({ name: 'orders', source, offsets: memoryOffsets(), handle });`,
    );
    write('handler', 'export const handle = (;');
    const run = folder.start(['run', '--watch'], { program: [process.execPath, BIN] });
    await run.says('waiting for a file to change');
    expect(run.stderr).toContain(`handler.${extension}:1:`);
    write('handler', handler('one'));
    await run.says('begins one');
    run.stderr = '';
    write('handler', `export { handle } from './missing.${extension}';`);
    await run.says('waiting for a file to change');
    write('missing', handler('two'));
    await run.says('begins two');
    run.child.kill('SIGTERM');
    expect(await run.exitCode()).toBe(0);
    expect(run.stderr.match(/^(begins|ends) \w+/gm)).toEqual(['ends one', 'begins two', 'ends two']);
  },
);

test(
  'run --watch takes an edited address of --dotenv at the next restart',
  { timeout: 120_000 },
  async () => {
    await using folder = new CommandFolder();
    const edit = (host: string): void => {
      writeFileSync(folder.file('.env.qa'), `RECEIVER_URL=http://${host}.invalid\n`);
      writeFileSync(
        folder.file('strandline.config.mjs'),
        `throw new Error('${host} has ' + process.env.RECEIVER_URL);`,
      );
    };
    edit('one');
    const run = folder.start(['run', '--watch', '--dotenv', '.env.qa'], { program: [process.execPath, BIN] });
    await run.says('waiting for a file to change');
    run.stderr = '';
    edit('two');
    await run.says('waiting for a file to change');
    expect(run.stderr).toContain('two has http://two.invalid');
  },
);
