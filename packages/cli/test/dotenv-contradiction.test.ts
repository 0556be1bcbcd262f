import { Readable } from 'node:stream';
import { afterEach, expect, test, vi } from 'vitest';
import { refuseContradiction, type Variables } from '../src/config/contradiction.js';
import { main } from '../src/main.js';
import { tempFolder } from './temp-folder.js';

const STAGING = 'postgres://role:hunter2@db/staging';
const PRODUCTION = 'postgres://role:hunter2@db/production';

afterEach(() => {
  vi.unstubAllEnvs();
});

function contradicted(saved: Variables, exported: Variables): Promise<readonly string[]> {
  return refuseContradiction('.env', saved, exported).then(
    () => [],
    (error: unknown) => /exported (.*?), so/.exec(String(error))?.[1]?.split(', ') ?? [String(error)],
  );
}

async function strandline(...args: string[]) {
  let text = '';
  const output = { write: (more: string) => (text += more) };
  return { exitCode: await main(args, { stdin: Readable.from([]), stdout: output, stderr: output }), text };
}

test.each([
  ['SHOP', STAGING, PRODUCTION],
  ['SHOP_URL', STAGING, 'postgres://role:hunter2@db:5433/staging'],
  ['SHOP_URL', STAGING, `${STAGING}?host=other`],
  ['SHOP_URL', STAGING, 'mysql://role:hunter2@db/staging'],
  ['HOOK', 'https://one:p@shop.invalid', 'https://two:p@shop.invalid'],
  ['SHOP_URL', 'postgres://role.one:p@pooler/postgres', 'postgres://role.two:p@pooler/postgres'],
  ['SHOP_URL', `${STAGING}?schema=one`, `${STAGING}?schema=two`],
  ['SHOP_URL', STAGING, `${STAGING}?sslmode=require&currentSchema=public_two`],
  ['SHOP_URL', `${STAGING}?search_path=one`, STAGING],
  ['SHOP_URL', 'postgres://staging:p@db', 'postgres://production:p@db'],
  ['SHOP_URL', 'postgres://db/?user=staging', 'postgres://db/?user=production'],
  ['REDIS_URL', 'redis://cache/1', 'redis://cache/2'],
  ['WEBHOOK_URL', 'https://staging.invalid', 'https://shop.invalid'],
  ['KAFKA', 'a:9092', 'b:9092'],
  ['SNS_TOPIC_ARN', 'arn:a', 'arn:b'],
  ['PGHOST', 'a', 'b'],
  ['DB_NAME', 'staging', 'production'],
  ['REDIS_PORT', '6379', '6380'],
])('%s=%s is contradicted by %j', async (name, saved, exported) => {
  expect(await contradicted({ [name]: saved }, { [name]: exported })).toEqual([name]);
});

test.each([
  ['SHOP_URL', STAGING, `${STAGING}\r`],
  ['SHOP_URL', STAGING, 'postgresql://first.last:other@db/staging?sslmode=require'],
  ['SHOP_URL', 'postgres://role.one:p.q@pooler/postgres', 'postgres://admin.one:r.s@pooler/postgres'],
  ['SHOP_URL', STAGING, `${STAGING}?schema=public`],
  ['SHOP_URL', 'postgres://shop:one@db', 'postgres://shop:two@db'],
  ['SHOP_URL', STAGING, ''],
  ['SHOP_URL', '', STAGING],
  ['SHOP_URL', STAGING, 'postgres://admin@DB:5432/staging'],
  ['SHOP_URL', 'mysql://role:p@db:3306/shop', 'jdbc:mariadb://db/shop?user=admin'],
  ['REDIS_URL', 'redis://:one@cache/1', 'redis://admin:two@cache:6379/1'],
  ['LOG_LEVEL', 'info', 'debug'],
  ['PORT', '3000', '3001'],
  ['HTTPS_PROXY', 'http://a:3128', 'http://b:3128'],
])('%s=%s is not contradicted by %j', async (name, saved, exported) => {
  expect(await contradicted({ [name]: saved }, { [name]: exported })).toEqual([]);
});

test('a secret file stands for its content', async () => {
  using files = tempFolder({ staging: STAGING, production: PRODUCTION });
  const saved = { SHOP_URL_FILE: files.file('staging') };
  expect(await contradicted(saved, { SHOP_URL: STAGING })).toEqual([]);
  expect(await contradicted(saved, { SHOP_URL: PRODUCTION })).toEqual(['SHOP_URL']);
  expect(await contradicted(saved, { SHOP_URL_FILE: files.file('production') })).toEqual(['SHOP_URL']);
  expect(await contradicted({ SHOP_URL: PRODUCTION }, saved)).toEqual(['SHOP_URL']);
});

test.each([
  'init',
  'setup',
  'doctor',
  'run',
  'status',
  'erase --key 42 --yes',
  'destroy --yes',
  'rebuild --dry-run',
  'dead-letters list',
])('%s refuses an exported address that contradicts --dotenv', async (command) => {
  using files = tempFolder({ env: `SHOP_URL=${STAGING}\nSHOP_OTHER=1\n` });
  vi.stubEnv('SHOP_URL', PRODUCTION);
  const { exitCode, text } = await strandline(...command.split(' '), '--dotenv', files.file('env'));
  expect(exitCode).toBe(2);
  expect(text).toMatch(
    /^strandline: PIPELINE_CONFIG\n.* contradicts the exported SHOP_URL.*\n.*`unset SHOP_URL`/,
  );
  expect(text).not.toContain('hunter2');
  expect(process.env['SHOP_OTHER']).toBeUndefined();
});
