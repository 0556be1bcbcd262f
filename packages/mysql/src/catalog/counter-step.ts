import type { MysqlClient } from '@strandline/sql';
import { GALERA_VARIABLES, isInGalera } from './galera.js';
import { readVariables, type Settings } from './variables.js';

export async function countsInOrder(sql: MysqlClient): Promise<boolean> {
  const variables = await readVariables(sql, [
    'auto_increment_increment',
    'wsrep_auto_increment_control',
    'group_replication_auto_increment_increment',
    'group_replication_single_primary_mode',
    ...GALERA_VARIABLES,
  ]);
  return keepsOrder(variables);
}

/**
 * Whether a later row of a key gets a higher auto-increment value.
 *
 * A step above 1 is for servers that take writes side by side. If they replicate asynchronously, one can give a key's first row 101
 * and the other its second row 2. Galera and Group Replication raise the step themselves, and keep the order: a node's counter passes
 * every value that it applies, and of two transactions that write the key's row, the second commits only if its node had applied the
 * first.
 */
export function keepsOrder(variables: Settings): boolean {
  const step = variables.get('auto_increment_increment');
  if (step === '1') return true;
  if (isInGalera(variables)) return variables.get('wsrep_auto_increment_control') === 'ON';
  return (
    variables.get('group_replication_single_primary_mode') === 'OFF' &&
    variables.get('group_replication_auto_increment_increment') === step
  );
}
