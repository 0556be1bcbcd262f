import { expect, test } from 'vitest';
import { drainObstacle } from '../src/commands/run/no-drain.js';
import type { Ancestor } from '../src/process/ancestors.js';

const NPM = { npm_lifecycle_event: 'start', npm_config_user_agent: 'npm/11.19.1' };
const YARN_1 = { npm_lifecycle_event: 'start', npm_config_user_agent: 'yarn/1.22.22' };
const YARN_4 = { npm_lifecycle_event: 'start', npm_config_user_agent: 'yarn/4.19.0' };

/** From process 1 down to the command's parent. A `!` marks a process that handles SIGTERM. */
function above(chain: string): Ancestor[] {
  return chain
    .split(' > ')
    .map((line) => ({ words: line.replace('!', '').split(' '), handlesSigterm: line.startsWith('!') }));
}

test.each<readonly [string, string, NodeJS.ProcessEnv]>([
  ['npm exec strandline run > sh -c strandline run', 'npm', NPM],
  ['npm start > sh -c strandline run > node /app/node_modules/.bin/strandline run', 'npm', NPM],
  ['npm start > sh -c cross-env A=b strandline run > node /app/node_modules/.bin/cross-env', 'npm', NPM],
  ['/sbin/docker-init -- npm start > npm start > sh -c strandline run', 'npm', NPM],
  ['/bin/sh -c npm start > npm start', 'npm', NPM],
  ['node /usr/local/bin/pnpm start > sh -c strandline run', 'pnpm', NPM],
  ['node /opt/yarn/bin/yarn.js start', 'yarn', YARN_1],
  ['node --run start > /bin/sh -c strandline run', 'node --run', {}],
  ['/bin/sh -c strandline setup && strandline run', 'sh', {}],
  ['/bin/bash /entrypoint.sh', 'bash', {}],
])('%s cannot drain, because of %s', (chain, program, env) => {
  expect(drainObstacle(above(chain), env)).toBe(program);
});

test.each<readonly [string, NodeJS.ProcessEnv]>([
  ['npm start', NPM],
  ['node /usr/local/bin/pnpm exec strandline run', {}],
  ['node /app/.yarn/releases/yarn-4.19.0.cjs start', YARN_4],
  ['tini -- strandline run', {}],
  ['node /usr/local/bin/strandline run --watch', {}],
  ['!/bin/sh /entrypoint-with-trap.sh', {}],
  ['/sbin/init > sshd > -bash > npm exec strandline run > sh -c strandline run', NPM],
  ['/lib/systemd/systemd > npm start > sh -c strandline run', NPM],
  ['bash > npm exec strandline run > sh -c strandline run', NPM],
  ['/bin/sh -c bash > bash -l > npm exec strandline run > sh -c strandline run', NPM],
  ['/bin/sh /start.sh > supervisord > npm start > sh -c strandline run', NPM],
])('%s gets no warning', (chain, env) => {
  expect(drainObstacle(above(chain), env)).toBeUndefined();
});
