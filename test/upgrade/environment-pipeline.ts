// The generator runs these with a release, and the tests with the working tree.
import { createHash } from 'node:crypto';
import type { DeadLetterStore, Pipeline, PipelineOptions } from 'strandline';
import { DATABASE } from './database.js';
import { PIPELINE } from './fixtures.js';
import { OUTBOX, RecoveryPipeline } from './recovery-pipeline.js';

/** The role that the set-up creates. */
export const ROLE = { user: 'golden', password: 'golden-password' } as const;

/*
 * What 9cf288a hashes for the name of a new offset. The working tree is not asked, so that a change of the name fails the tests: two
 * releases would give one pipeline two offsets.
 */
const SERVER_NAMES = {
  postgres: 'system_identifier::text as name from pg_control_system()',
  mysql: "concat_ws(' ', @@server_uuid, @@hostname, @@port, @@server_id) as name",
  mariadb: "concat_ws(' ', @@server_uid, @@hostname, @@port, @@server_id) as name",
};

/** The same pipeline with `defaults`. It connects as its own role, and its config names no SQL store, slot or start. */
export class EnvironmentPipeline extends RecoveryPipeline {
  protected override stateOptions(): Partial<PipelineOptions> {
    return { defaults: '0.7' };
  }

  /** The SQL store that `defaults` stands for, as the administrator. */
  override store(): DeadLetterStore {
    const { library, kind, url, ownSchema: schema } = this.db;
    return library.deadLetters(
      kind === 'postgres' ? { postgres: { url }, schema } : { mysql: { url }, schema },
    );
  }

  override source(key = 'k'): Pipeline['source'] {
    const { library, kind } = this.db;
    const { href: url } = Object.assign(new URL(this.db.url), {
      username: ROLE.user,
      password: ROLE.password,
    });
    const outbox = { ...OUTBOX, key };
    return (kind === 'postgres' ? library.postgres : library.mysql)({ url, outbox });
  }

  /** The name of the offset after a first start on this server, without its random part. */
  async newOffsetName(): Promise<string> {
    const [server] = await this.db.run(`select ${SERVER_NAMES[this.db.kind]}`);
    const hash = createHash('sha256').update(`${String(server?.['name'])} ${DATABASE}`);
    return `${PIPELINE}/${DATABASE}.${hash.digest('hex').slice(0, 8)}`;
  }
}
