import { expect, onTestFinished, test, vi } from 'vitest';
import { nextCommands } from '../../src/init/next-commands.js';
import { tempFolder } from '../temp-folder.js';

type Texts = Readonly<Record<string, string>>;

const ROLE = 'SHOP_URL=postgres://role@db/shop\n';
const BOTH = `${ROLE}CACHE_URL=redis://cache\n`;
const VARIABLES = [
  { name: 'SHOP_URL', value: '<url>' },
  { name: 'CACHE_URL', value: 'redis://<password>' },
];

function commandsFor(
  envFile: string,
  files: Texts,
  exported: Texts,
  out = 'strandline.config.ts',
): readonly string[] {
  using project = tempFolder({ [out]: "env('SHOP_URL'); env('CACHE_URL');", ...files });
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
  expect(commandsFor('.env', { '.env': ROLE }, {}, 'conf/a.ts')).toEqual([
    "export CACHE_URL='redis://<password>'",
    'npx strandline doctor --config conf/a.ts --dotenv .env',
    'npx strandline run --config conf/a.ts --dotenv .env',
  ]);
});

test.each<[Texts, string[]]>([
  [{ DATABASE_URL: 'postgres://admin@db/other' }, []],
  [{ SHOP_URL: 'postgres://admin@db/shop' }, ['unset SHOP_URL']],
])('they do not name the file that they load by themselves, beside %j', (exported, first) => {
  expect(commandsFor('.env.strandline', { '.env.strandline': BOTH, '.env': ROLE }, exported)).toEqual([
    ...first,
    'npx strandline doctor',
    'npx strandline run',
  ]);
});

test.each<[string, Texts, Texts]>([
  ['a URL must be exported', { '.env.strandline': ROLE }, {}],
  ["only the source's URL is exported", { '.env.strandline': BOTH }, { SHOP_URL: 'postgres://role@db/shop' }],
  [
    'an import may load that variable from .env',
    { '.env.strandline': BOTH, '.env': ROLE, 'strandline.config.ts': "import './db';" },
    {},
  ],
])('they name the default file if %s', (_, files, exported) => {
  expect(commandsFor('.env.strandline', files, exported).at(-1)).toBe(
    'npx strandline run --dotenv .env.strandline',
  );
});
