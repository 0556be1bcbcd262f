import { PIPELINE, ROLE } from '../names.js';
import { statements, type Catalog } from './operation.js';
import type { PostgresCluster } from './postgres-cluster.js';

const PUBLICATION = `strandline_${PIPELINE}`;
const ALTER = `alter publication ${PUBLICATION}`;
const UNPUBLISHED = ['PG_PUBLICATION_CHANGED', 'PG_PUBLICATION_MISMATCH'];
const SWAP = [
  'begin',
  'lock table outbox',
  'create table replacement (like outbox including all)',
  `grant select on replacement to ${ROLE}`,
  'alter table outbox rename to retired',
  'alter table replacement rename to outbox',
];

export const POSTGRES_OPERATIONS: Catalog<PostgresCluster> = {
  routine: {
    'add-column': statements("alter table outbox add note text default 'x'", 'alter table outbox drop note'),
    'change-type': statements(
      'alter table outbox alter type type text',
      'alter table outbox alter type type varchar(40)',
    ),
    index: statements(
      'create index concurrently by_type on outbox (type)',
      'reindex table outbox',
      'drop index by_type',
    ),
    rewrite: statements('vacuum full outbox', 'cluster outbox using outbox_pkey'),
    'clean-up': statements('delete from outbox where id % 2 = 0', 'truncate outbox'),
    'replica-identity': statements(
      'alter table outbox replica identity full',
      'alter table outbox replica identity default',
    ),
    'other-table': statements('create unlogged table report as select * from outbox', 'drop table report'),
    'other-publication': statements('create publication other for all tables', 'drop publication other'),
    'publish-other-table': statements(
      `${ALTER} add table orders`,
      'insert into orders select count(*) from orders',
      `${ALTER} drop table orders`,
    ),
    'publish-deletes': statements(
      `${ALTER} set (publish = 'insert, delete')`,
      `${ALTER} set (publish = 'insert')`,
    ),
    'switch-log': statements('select pg_switch_wal()', 'checkpoint'),
  },
  disruptive: {
    'unpublish-table': {
      ...statements(`${ALTER} drop table outbox`, `${ALTER} add table outbox`),
      stops: UNPUBLISHED,
    },
    'unpublish-inserts': {
      ...statements(`${ALTER} set (publish = 'update')`, `${ALTER} set (publish = 'insert')`),
      stops: UNPUBLISHED,
    },
    'row-filter': {
      ...statements(`${ALTER} set table outbox where (id % 2 = 0)`, `${ALTER} set table outbox`),
      stops: UNPUBLISHED,
    },
    'recreate-publication': {
      ...statements(
        `drop publication ${PUBLICATION}`,
        `create publication ${PUBLICATION} for table outbox with (publish = 'insert')`,
      ),
      stops: [...UNPUBLISHED, 'PG_PUBLICATION_MISSING'],
    },
    'swap-table': statements([...SWAP, `${ALTER} add table outbox`, 'commit']),
    'swap-table-unpublished': {
      ...statements([...SWAP, 'commit'], `${ALTER} add table outbox`),
      stops: [...UNPUBLISHED, 'PG_TABLE_CHANGED'],
    },
    restore: {
      stops: ['PG_RESTORED'],
      rewinds: true,
      prepare: ({ cluster }) => cluster.disk.snapshot(cluster.primary),
      async run({ cluster, random, write }) {
        await cluster.disk.restore(cluster.primary);
        // The new log ends either before or beyond the saved offset.
        await write(random.pick([1, 500]));
      },
    },
    promote: {
      prepare: ({ cluster }) => cluster.addStandby({ syncSlots: true }),
      async run({ cluster }) {
        await cluster.primary.stop();
        await cluster.promote();
      },
    },
    'promote-lagging': {
      stops: ['PG_TIMELINE'],
      rewinds: true,
      async prepare({ cluster }) {
        await cluster.addStandby({ syncSlots: true });
        await cluster.standby.stop();
      },
      async run({ cluster, random, write }) {
        await cluster.primary.kill();
        await cluster.standby.start();
        await cluster.promote();
        await write(random.pick([1, 500]));
      },
    },
    'promote-without-slot': {
      stops: ['PG_SLOT_MISSING'],
      prepare: ({ cluster }) => cluster.addStandby({ syncSlots: false }),
      async run({ cluster }) {
        await cluster.primary.stop();
        await cluster.promote();
      },
    },
  },
};
