import { reasonOf } from '../errors.js';
import { installCondaPackages } from '../origins/conda-packages.js';
import { unpackDebianPackages } from '../origins/debian-packages.js';
import { osRelease } from '../origins/os-release.js';
import type { Packages } from '../origins/packages.js';
import type { MysqlBuild, MysqlKind } from './mysql-kind.js';

export function condaBuild(version: string): MysqlBuild {
  const install = (): Promise<Packages> =>
    installCondaPackages([`mysql-server=${version}`, `mysql-client=${version}`]);
  return {
    server: { install, program: 'bin/mysqld' },
    binlogTool: { install, program: 'bin/mysqlbinlog' },
    base: '.',
    plugins: 'lib/plugin',
    share: 'share/mysql',
  };
}

interface AptBuild {
  /** The Debian suite that has this version. Every Debian can download from it. */
  readonly debian?: string;
  /** The Ubuntu releases that have this version. Ubuntu downloads from its own release only. */
  readonly ubuntu?: readonly string[];
  readonly server: readonly [name: string, program: string];
  readonly binlogTool: readonly [name: string, program: string];
  readonly share: string;
}

export function aptBuild({ debian, ubuntu = [], server, binlogTool, share }: AptBuild): MysqlBuild {
  const unpack = async (name: string): Promise<Packages> => {
    if (ubuntu.includes((await osRelease('UBUNTU_CODENAME')) ?? '')) return unpackDebianPackages([name]);
    if (debian !== undefined) return unpackDebianPackages([name], debian);
    throw new Error(`the package ${name} needs Ubuntu ${ubuntu.join(' or ')}`);
  };
  return {
    server: { install: () => unpack(server[0]), program: server[1] },
    binlogTool: { install: () => unpack(binlogTool[0]), program: binlogTool[1] },
    base: 'usr',
    plugins: 'usr/lib/mysql/plugin',
    share,
  };
}

/** Installs a program from the first build that is available here: of the given version, or else of any. */
export async function installBuild(
  { name, versions }: MysqlKind,
  program: 'server' | 'binlogTool',
  wanted?: string,
): Promise<{ build: MysqlBuild; packages: Packages }> {
  const builds = versions
    .filter(({ version }) => wanted === undefined || version === wanted)
    .flatMap((version) => version.builds);
  if (builds.length === 0) throw new Error(`no local build of ${name} ${String(wanted)} is known`);
  const reasons = new Set<string>();
  for (const build of builds) {
    try {
      return { build, packages: await build[program].install() };
    } catch (error) {
      reasons.add(reasonOf(error));
    }
  }
  throw new Error([...reasons].join('; '));
}
