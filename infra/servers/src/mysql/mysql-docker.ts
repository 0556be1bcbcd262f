import { DockerContainer } from '../origins/docker-container.js';
import type { MysqlKind } from './mysql-kind.js';
import { commonSettings, settingArguments, type MysqlOptions } from './mysql-options.js';

export function launchDockerMysql(
  kind: MysqlKind,
  options: MysqlOptions,
  password: string,
): Promise<DockerContainer> {
  return DockerContainer.launch({
    image: imageOf(kind, options.version),
    containerPort: 3306,
    port: options.port,
    environment: {
      [kind.imagePasswordVariable]: password,
      // MySQL's image would write the time zone tables to the binlog, so a new replica would have GTIDs that its source
      // lacks. MariaDB's image reads the same variable.
      MYSQL_INITDB_SKIP_TZINFO: '1',
    },
    servesContainers: true, // its replicas
    command: settingArguments(commonSettings(), kind.settings, options.settings ?? {}),
  });
}

export function imageOf({ image, versions }: MysqlKind, version: string | undefined): string {
  return `${image}:${version ?? versions[0].version}`;
}
