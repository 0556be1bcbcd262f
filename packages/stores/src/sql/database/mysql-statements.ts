import { fillMarks, type MysqlClient } from '@strandline/sql';
import type { Result, Row, SqlSession, Value } from './dialect.js';

/** Bytes of a packet that are left for the protocol, and for the statement around a piece of a value. */
export const PACKET_OVERHEAD = 256;

/** The server's error number. */
export const PACKET_TOO_LARGE = 1153;

/** Stands in for the server's error. The server may instead close the connection while it is receiving the statement. */
class PacketTooLarge extends Error {
  readonly errno = PACKET_TOO_LARGE;
  readonly code = 'ER_NET_PACKET_TOO_LARGE';

  constructor(what: 'a statement' | 'a value', maxPacket: number) {
    super(`${what} is longer than max_allowed_packet = ${String(maxPacket)}`);
  }
}

/**
 * Runs statements within `max_allowed_packet`. Escaping can double a value, and a statement holds many. If it does not
 * fit, its longest values are first sent in pieces and joined in user variables. The server applies the same limit to
 * each joined value.
 */
export class MysqlStatements implements SqlSession {
  readonly maxValueBytes: number;
  readonly #client: MysqlClient;
  readonly #maxStatement: number;

  constructor(client: MysqlClient, maxPacket: number) {
    this.#client = client;
    this.maxValueBytes = maxPacket;
    this.#maxStatement = maxPacket - PACKET_OVERHEAD;
  }

  run(text: string, values: readonly Value[] = []): Promise<Result> {
    const sql = values.length === 0 ? text : this.#client.format(text, values);
    return Buffer.byteLength(sql) <= this.#maxStatement ? this.#execute(sql) : this.#runLong(text, values);
  }

  async #runLong(text: string, values: readonly Value[]): Promise<Result> {
    const { sql, variables } = this.#withVariables(text, values);
    try {
      for (const [name, bytes] of variables) await this.#assign(name, bytes);
      return await this.#execute(sql);
    } finally {
      const cleared = [...variables.keys()].map((name) => `${name} = null`);
      await this.#client.run(`set ${cleared.join(', ')}`).catch(() => undefined);
    }
  }

  /** Replaces the longest values with variables until the statement fits. */
  #withVariables(text: string, values: readonly Value[]): { sql: string; variables: Map<string, Buffer> } {
    const parameters = values.map((value) => {
      const sql = this.#client.format('?', [value]);
      return { value, sql, length: Buffer.byteLength(sql) };
    });
    let length = parameters.reduce((sum, parameter) => sum + parameter.length - 1, Buffer.byteLength(text));
    const variables = new Map<string, Buffer>();
    for (const parameter of parameters.toSorted((a, b) => b.length - a.length)) {
      const { value } = parameter;
      if (length <= this.#maxStatement || value === null || typeof value === 'number') break;
      if (Buffer.byteLength(value) > this.maxValueBytes)
        throw new PacketTooLarge('a value', this.maxValueBytes);
      const name = `@strandline_${String(variables.size)}`;
      const isText = typeof value === 'string';
      variables.set(name, isText ? Buffer.from(value) : value);
      parameter.sql = isText ? `convert(${name} using utf8mb4) collate utf8mb4_bin` : name;
      length += parameter.sql.length - parameter.length;
    }
    if (length > this.#maxStatement) throw new PacketTooLarge('a statement', this.maxValueBytes);
    return { sql: fillMarks(text, (index) => parameters[index]?.sql ?? '?'), variables };
  }

  async #assign(name: string, bytes: Buffer): Promise<void> {
    const size = Math.floor((this.#maxStatement - PACKET_OVERHEAD) / 4) * 3;
    for (let from = 0; from < bytes.length; from += size) {
      const piece = `from_base64('${bytes.toString('base64', from, from + size)}')`;
      await this.#client.run(`set ${name} = ${from === 0 ? piece : `concat(${name}, ${piece})`}`);
    }
    // A result that the server finds too long becomes NULL, with only a warning.
    const { rows } = await this.#execute(`select length(${name}) as length`);
    if (Number(rows[0]?.['length']) !== bytes.length) throw new PacketTooLarge('a value', this.maxValueBytes);
  }

  async #execute(sql: string): Promise<Result> {
    const { rows, changed } = await this.#client.execute({ sql });
    return { rows: rows as Row[], changed };
  }
}
