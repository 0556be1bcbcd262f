import { expect, test } from 'vitest';
import { statusStatement } from '../src/catalog/binlog.js';
import { factsOf } from '../src/catalog/server.js';

test.each([
  ['mysql', '8.0.15', 'show master status'],
  ['mysql', '8.0.44-35', 'show master status'],
  ['mysql', '8.1.0', 'show master status'],
  ['mysql', '8.2.0', 'show binary log status'],
  ['mysql', '8.4.7', 'show binary log status'],
  ['mysql', '9.7.4', 'show binary log status'],
  ['mysql', '10.0.1', 'show binary log status'],
  ['mariadb', '10.6.4-MariaDB-log', 'show master status'],
  ['mariadb', '11.8.9-MariaDB', 'show master status'],
] as const)('the end of the log of %s %s: %s', (flavour, version, statement) => {
  expect(statusStatement({ flavour, version })).toBe(statement);
});

test('Galera nodes without a server_uid have names of their own, and other servers keep theirs', () => {
  const nameOf = (hostname: string, wsrep: string): string => {
    const variables = { version: '10.6.4-MariaDB', server_id: '1', hostname, port: '3306', wsrep_on: wsrep };
    return factsOf(new Map(Object.entries(variables))).server;
  };
  expect(nameOf('db1', 'ON')).not.toBe(nameOf('db2', 'ON'));
  expect(nameOf('db1', 'OFF')).toBe('server_id 1');
});

test.each([
  ['MySQL', {}, false],
  ['a node of Percona XtraDB Cluster', { wsrep_provider: '/usr/lib/galera4/libgalera_smm.so' }, true],
  ['Percona without its cluster', { wsrep_provider: 'none' }, false],
  ['MariaDB with an unused provider', { wsrep_provider: 'libgalera_smm.so', wsrep_on: 'OFF' }, false],
])('the global variables of %s show whether it is in a cluster', (_, variables, inGalera) => {
  expect(factsOf(new Map(Object.entries<string>(variables)))).toMatchObject({ inGalera });
});
