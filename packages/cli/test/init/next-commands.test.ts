import { expect, onTestFinished, test, vi } from 'vitest';
import { nextCommands } from '../../src/init/next-commands.js';
import { tempFolder } from '../temp-folder.js';

type Texts = Readonly<Record<string, string>>;

const ROLE = 'STRANDLINE_DATABASE_URL=postgres://role@db/shop\n';
const BOTH = `${ROLE}CACHE_URL=redis://cache\n`;
const VARIABLES = [
  { name: 'STRANDLINE_DATABASE_URL', value: '<url>' },
  { name: 'CACHE_URL', value: 'redis://<password>' },
];

function commandsFor(
  envFile: string,
  files: Texts,
  exported: Texts,
  out = 'strandline.config.ts',
): readonly string[] {
  using project = tempFolder({ [out]: "env('STRANDLINE_DATABASE_URL'); env('CACHE_URL');", ...files });
  onTestFinished(() => void vi.unstubAllEnvs());
  for (const [name, value] of Object.entries(exported)) vi.stubEnv(name, value);
  const before = process.cwd();
  process.chdir(project.folder);
  try {
    return nextCommands(out, envFile, VARIABLES);
  } finally {
    process.chdir(before);
  }
}

test('the next commands name the config, the env file and the missing variables', () => {
  expect(commandsFor('.env.qa', { '.env.qa': ROLE }, {}, 'conf/a.ts')).toEqual([
    "export CACHE_URL='redis://<password>'",
    'npx strandline doctor --config conf/a.ts --dotenv .env.qa',
    'npx strandline run --config conf/a.ts --dotenv .env.qa',
  ]);
});

test.each<[Texts, string[]]>([
  [{ DATABASE_URL: 'postgres://admin@db/other' }, []],
  [{ STRANDLINE_DATABASE_URL: 'postgres://admin@db/shop' }, ['unset STRANDLINE_DATABASE_URL']],
])('they do not name the file that they load by themselves, beside %j', (exported, first) => {
  expect(commandsFor('.env.strandline', { '.env.strandline': BOTH, '.env': ROLE }, exported)).toEqual([
    ...first,
    'npx strandline doctor',
    'npx strandline run',
  ]);
});

test.each<[string, Texts, Texts, string]>([
  ['.env', { '.env': BOTH }, {}, ''],
  ['.env', { '.env': BOTH, '.env.strandline': ROLE }, {}, ' --dotenv .env'],
  [
    '.env.strandline',
    { '.env.strandline': BOTH },
    { STRANDLINE_DATABASE_URL: 'postgres://role@db/shop' },
    ' --dotenv .env.strandline',
  ],
])('they name %s only if it is not the default, with %j and %j', (file, files, exported, flag) => {
  expect(commandsFor(file, files, exported).at(-1)).toBe(`npx strandline run${flag}`);
});
