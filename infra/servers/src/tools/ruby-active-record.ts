import { readdir } from 'node:fs/promises';
import path from 'node:path';
import { localTool } from '../origins/choose.js';
import { unpackDebianPackages } from '../origins/debian-packages.js';
import type { Tool } from './tool.js';

/** The Debian release that has each Ruby. Ruby 3.1 comes with Active Record 6.1, and 3.3 with 7.2. */
const SUITES = { '3.1': 'bookworm', '3.3': 'trixie' } as const;

/**
 * Ruby with Active Record, pg and mysql2, from Debian packages that are unpacked into the project's cache.
 *
 * @throws ServerError `SERVER_UNAVAILABLE`
 */
export function activeRecordTool(ruby: keyof typeof SUITES): Promise<Tool> {
  const remedy = 'Run on Debian, where apt-get can download packages.';
  return localTool(`Ruby ${ruby} with Active Record`, remedy, async () => {
    const names = ['ruby-activerecord', 'ruby-pg', 'ruby-mysql2'];
    const packages = await unpackDebianPackages(names, SUITES[ruby], /^(ruby|rails)/);
    const platform = (await readdir(packages.path('usr/lib'))).find((name) => name.includes('-linux-'));
    if (platform === undefined) throw new Error('the unpacked packages have no folder of native libraries');
    const within = (...folders: string[]): string =>
      folders.map((folder) => packages.path(folder)).join(path.delimiter);
    const abi = `${ruby}.0`;
    // Debian compiles absolute paths into Ruby and into MariaDB's client library, so each has to be replaced.
    const env = {
      RUBYOPT: '',
      RUBYLIB: within(
        `usr/lib/ruby/vendor_ruby/${abi}`,
        `usr/lib/${platform}/ruby/vendor_ruby/${abi}`,
        'usr/lib/ruby/vendor_ruby',
        `usr/lib/ruby/${abi}`,
        `usr/lib/${platform}/ruby/${abi}`,
      ),
      GEM_HOME: within(`usr/lib/ruby/gems/${abi}`),
      GEM_PATH: within(
        'usr/share/rubygems-integration/all',
        `usr/share/rubygems-integration/${abi}`,
        `usr/lib/${platform}/rubygems-integration/${abi}`,
      ),
      MARIADB_PLUGIN_DIR: within(`usr/lib/${platform}/libmariadb3/plugin`),
    };
    return { env, program: (args) => packages.program(`usr/bin/ruby${ruby}`, ['-EUTF-8', ...args]) };
  });
}
