import { expect, it } from 'vitest';
import { keepsOrder } from '../src/catalog/counter-step.js';

const GALERA = { wsrep_on: 'ON', wsrep_provider: 'libgalera_smm.so', wsrep_auto_increment_control: 'ON' };
const GROUP = {
  group_replication_single_primary_mode: 'OFF',
  group_replication_auto_increment_increment: '7',
};

it.each<[string, Record<string, string>, boolean]>([
  ['1', {}, true],
  ['2', {}, false],
  ['3', GALERA, true],
  ['3', { ...GALERA, wsrep_auto_increment_control: 'OFF' }, false],
  // The defaults of a MariaDB server outside a cluster.
  ['2', { ...GALERA, wsrep_on: 'OFF', wsrep_provider: 'none' }, false],
  ['7', GROUP, true],
  ['2', GROUP, false],
  ['7', { ...GROUP, group_replication_single_primary_mode: 'ON' }, false],
])('a step of %s with %j keeps the order of a key: %s', (step, variables, expected) => {
  expect(keepsOrder(new Map(Object.entries({ ...variables, auto_increment_increment: step })))).toBe(
    expected,
  );
});
