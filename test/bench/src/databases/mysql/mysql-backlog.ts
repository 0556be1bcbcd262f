import type { MysqlServer } from '@strandline/servers';
import mysql from 'mysql2/promise';
import { rowsPerKeyOf, type Backlog, type BacklogOptions, type RowsPerKey } from '../bench-database.js';
import { createInitRole, PRUNE } from '../init-role.js';
import { emptyBinlog } from './empty-binlog.js';
import { createOutbox, KEY, payloadSql } from './outbox.js';
import { stage } from './stage-rows.js';

/** What the server's log has from its start on: it is emptied before the first row is written. */
export class MysqlBacklog implements Backlog {
  readonly options: BacklogOptions;
  readonly url: string;
  readonly #server: MysqlServer;
  readonly #sql: mysql.Connection;
  #readers = 0;
  #rowsPerKey: RowsPerKey;
  #pipelineUrl = '';

  static async create(server: MysqlServer, options: BacklogOptions): Promise<MysqlBacklog> {
    const url = await server.createDatabase(options.name);
    const sql = await mysql.createConnection({ uri: url, allowPublicKeyRetrieval: true });
    const backlog = new MysqlBacklog(server, options, url, sql);
    try {
      await backlog.#fill();
    } catch (error) {
      await backlog[Symbol.asyncDispose]();
      throw error;
    }
    return backlog;
  }

  private constructor(server: MysqlServer, options: BacklogOptions, url: string, sql: mysql.Connection) {
    this.#server = server;
    this.options = options;
    this.url = url;
    this.#sql = sql;
    this.#rowsPerKey = new Uint32Array(options.keys);
  }

  get pipelineUrl(): string {
    return this.#pipelineUrl;
  }

  get rowsPerKey(): RowsPerKey {
    return this.#rowsPerKey;
  }

  async withReader<T>(work: (reader: string) => Promise<T>): Promise<T> {
    this.#readers += 1;
    return work(`${this.options.name}_${String(this.#readers)}`);
  }

  async count(): Promise<RowsPerKey> {
    const [rows] = await this.#sql.query<({ key: number; rows: number } & mysql.RowDataPacket)[]>(
      `select ${KEY}, count(*) as \`rows\` from outbox group by ${KEY}`,
    );
    this.#rowsPerKey = rowsPerKeyOf(rows, this.options.keys);
    return this.#rowsPerKey;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#sql.end();
    await this.#server.dropDatabase(this.options.name);
  }

  async #fill(): Promise<void> {
    const { rows, perTransaction, payload, hasUuids = false, isPruned = false, tenants } = this.options;
    await this.#sql.query(createOutbox(payload));
    if (hasUuids) await this.#sql.query('alter table outbox add uuid char(36), add key_uuid char(36)');
    if (tenants !== undefined) await this.#sql.query('alter table outbox add headers json');
    if (isPruned)
      await this.#sql.query(
        'alter table outbox add created_at datetime(6) not null default (utc_timestamp(6))',
      );
    if (isPruned && hasUuids) await this.#sql.query('create unique index outbox_uuid on outbox (uuid)');
    const prune = isPruned ? PRUNE : undefined;
    this.#pipelineUrl = await createInitRole(this.url, { name: this.options.name, start: 'earliest', prune });
    await stage(this.#sql, rows, this.options);
    await this.#sql.query(fill(this.options));
    await emptyBinlog(this.#sql, this.#server.kind);
    await this.#withoutFsync(() => this.#sql.query('call fill(?, ?)', [rows, perTransaction]));
    await this.count();
  }

  /** Writing the backlog is not timed, and would take minutes with an fsync for each transaction. */
  async #withoutFsync(work: () => Promise<unknown>): Promise<void> {
    await this.#sql.query('set @sync = @@sync_binlog, @flush = @@innodb_flush_log_at_trx_commit');
    await this.#sql.query('set global sync_binlog = 0, innodb_flush_log_at_trx_commit = 0');
    await work();
    await this.#sql.query('set global sync_binlog = @sync, innodb_flush_log_at_trx_commit = @flush');
  }
}

const uuidOf = (value: string): string =>
  `insert(insert(insert(insert(md5(${value}), 21, 0, '-'), 17, 0, '-'), 13, 0, '-'), 9, 0, '-')`;

const fill = ({ hasUuids = false, tenants }: BacklogOptions): string => `
  create procedure fill(total int, per int)
  begin
    declare lowest int default 1;
    while lowest <= total do
      insert into outbox (${KEY}, type, payload ${hasUuids ? ', uuid, key_uuid' : ''} ${tenants === undefined ? '' : ', headers'})
        select ${KEY}, 'order.moved', ${payloadSql('ordinal')}
          ${hasUuids ? `, ${uuidOf('-i')}, ${uuidOf(KEY)}` : ''}
          ${tenants === undefined ? '' : `, json_object('tenant', cast(${KEY} % ${String(tenants)} as char))`}
        from staged where i between lowest and lowest + per - 1 order by i;
      set lowest = lowest + per;
    end while;
  end`;
