import type { MysqlServerName } from '@strandline/servers';

/**
 * Restores the vendor's defaults where `startMysql` and `startMariadb` prepare a server for replication. Of the settings that affect the
 * binlog's contents, only those that `strandline init` asks for stay changed. The other versions of the matrix keep GTIDs and strict mode.
 */
export const stockSettings: Readonly<Partial<Record<MysqlServerName, Readonly<Record<string, string>>>>> = {
  mysql: { 'gtid-mode': 'OFF', 'enforce-gtid-consistency': 'OFF', 'default-time-zone': 'SYSTEM' },
  mariadb: {
    'gtid-strict-mode': 'OFF',
    'log-slave-updates': 'OFF',
    'default-time-zone': 'SYSTEM',
    ssl: 'ON',
  },
};
