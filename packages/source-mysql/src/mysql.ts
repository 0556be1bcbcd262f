import type { Source } from '@strandline/core';
import { sourceOnDemand, tableKeyMapping } from '@strandline/source-kit';
import { foldKey } from './catalog/key-collation.js';
import { parseMysqlOptions, type MysqlOptions } from './config/config.js';

/**
 * An outbox table of a MySQL or MariaDB server, read from its binlog. Throws `MYSQL_CONFIG` for wrong options.
 */
export function mysql(options: MysqlOptions): Source {
  const config = parseMysqlOptions(options);
  const source = sourceOnDemand('mysql', async () => {
    const { MysqlSource } = await import('./source.js');
    return new MysqlSource(config);
  });
  const fold = config.outbox.foldKeys === true ? foldKey : undefined;
  return { ...source, keyMapping: tableKeyMapping(config.outbox, fold) };
}
