import { localTool } from '../origins/choose.js';
import { unpackDebianPackages } from '../origins/debian-packages.js';
import type { Tool } from './tool.js';

/** In the order of loading: a driver needs `pdo`, and that of MySQL also `mysqlnd`. */
const EXTENSIONS = ['ctype', 'mbstring', 'pdo', 'mysqlnd', 'pdo_mysql', 'pdo_pgsql'];

/**
 * PHP 8.2 with PDO for Postgres and MySQL, Laravel 8's database library and ramsey/uuid, from Debian packages that are
 * unpacked into the project's cache. It reads no `php.ini`.
 *
 * @throws ServerError `SERVER_UNAVAILABLE`
 */
export function phpDatabasesTool(): Promise<Tool> {
  const remedy = 'Run on Debian, where apt-get can download packages.';
  return localTool('PHP with PDO and Laravel', remedy, async () => {
    const names = ['php-cli', 'php-pgsql', 'php-mysql', 'php-illuminate-database', 'php-ramsey-uuid'];
    // The autoloaders of later Debian releases name absolute paths, and so work only when they are installed.
    const packages = await unpackDebianPackages(names, 'bookworm', /^(php|symfony|doctrine)/);
    const settings = [
      `include_path="${packages.path('usr/share/php')}"`,
      `extension_dir="${packages.path('usr/lib/php/20220829')}"`,
      'display_errors=stderr',
      ...EXTENSIONS.map((name) => `extension=${name}`),
    ].flatMap((setting) => ['-d', setting]);
    return { env: {}, program: (args) => packages.program('usr/bin/php8.2', ['-n', ...settings, ...args]) };
  });
}
