import { readdirSync } from 'node:fs';
import path from 'node:path';
import { NpmPackages, ormPackages } from '@strandline/test-kit';
import { expect } from 'vitest';
import { Folder, pasted, type OpenProject } from './project.js';

const drizzleKit1 = new NpmPackages({
  source: path.join(import.meta.dirname, '../outbox-libraries/drizzle-kit-1'),
  cache: path.join(import.meta.dirname, '../../../../.cache/outbox-libraries'),
});

/** Release 1.0.0-rc.6 reads every expression default of a character column as a string. The guide mentions it. */
const REPEATED =
  'ALTER TABLE `strandline_outbox` MODIFY COLUMN `id` char(36) CHARACTER SET ascii COLLATE ascii_bin DEFAULT (uuid()) NOT NULL;';

export const drizzle =
  (major: 0 | 1): OpenProject =>
  async (kind, first) => {
    const folder = await Folder.create(major === 0 ? ormPackages : drizzleKit1, [
      'drizzle-orm',
      'drizzle-kit',
    ]);
    const isPostgres = kind === 'postgres';
    const core = isPostgres ? 'pg' : 'mysql';
    const configure = (setting: string): void => {
      folder.write(
        'drizzle.config.ts',
        `export default { dialect: '${isPostgres ? 'postgresql' : 'mysql'}', schema: './schema/*.ts', dbCredentials: { url: process.env.DATABASE_URL }, ${setting} };`,
      );
    };
    const kit = (url: string, ...args: string[]) => folder.bin(url, 'drizzle-kit', ...args);
    configure('');
    folder.write(
      'schema/orders.ts',
      `import * as core from 'drizzle-orm/${core}-core';\nexport const orders = core.${core}Table('orders', { note: core.text('note') });`,
    );
    await kit(first, 'generate');
    return {
      folder,
      migrate: (url) => kit(url, 'migrate'),
      push: (url) => kit(url, 'push'),
      async follow(advice, url) {
        folder.write('schema/outbox.ts', pasted(advice, /not in your schema/));
        configure(advice.find(({ why }) => why.includes('SQL store'))?.text ?? '');
        await kit(url, 'generate', '--name', 'outbox');
        const [file = ''] = readdirSync(path.join(folder.path, 'drizzle'), {
          recursive: true,
          encoding: 'utf8',
        }).filter((name) => /outbox.*\.sql$/.test(name));
        folder.write(`drizzle/${file}`, pasted(advice, /keep migrations/));
        await kit(url, 'migrate');
      },
      async expectNoChange(url) {
        expect(await kit(url, 'generate')).toContain('No schema changes');
        if (kind === 'mariadb') return;
        const pushed = await kit(url, 'push', '--verbose', '--force');
        if (major === 1 && kind === 'mysql')
          expect(pushed.match(/^(ALTER|CREATE|DROP) .*/gm)).toEqual([REPEATED]);
        else expect(pushed).toContain('No changes detected');
      },
      write: (url) =>
        folder.script(
          url,
          `import { drizzle } from 'drizzle-orm/${isPostgres ? 'node-postgres' : 'mysql2'}';
          import { strandlineOutbox } from './schema/outbox.ts';
          const db = drizzle(process.env.DATABASE_URL);
          for (const n of [1, 2]) await db.insert(strandlineOutbox).values({ key: 'a', type: 'paid', payload: { n } });
          await db.select().from(strandlineOutbox);`,
        ),
    };
  };
