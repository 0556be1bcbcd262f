import { OwnershipLostError } from '@strandline/core';
import type { Connector } from '../connection/connection.js';

/**
 * A connector for an owner, which refuses every server but one. When a DNS name or a proxy moves, the lock's connection
 * can stay with the former server while new connections reach another, where the lock is free and the SQL store may be
 * older. Unlike the view of a start, this lasts as long as the lock.
 *
 * @param onMoved called with the error before `connect` rejects with it
 */
export function pinConnector(
  connector: Connector,
  server: string,
  onMoved: (error: OwnershipLostError) => void,
): Connector {
  return {
    ...connector,
    connect: async () => {
      const sql = await connector.connect();
      if (sql.session.server === server) return sql;
      sql.destroy();
      const error = new OwnershipLostError(
        `${connector.target} now leads to the server ${sql.session.server} instead of ${server}.`,
      );
      onMoved(error);
      throw error;
    },
  };
}
