const { Pool } = require('pg');
const { env } = require('strandline');

const pool = new Pool({ connectionString: env('POSTGRES_URL') });
pool
  .query(`create table outbox (id serial primary key, key text not null, type text, payload jsonb);
     insert into outbox (key, type, payload) values ('a', 'Poison', '{}'), ('b', 'Paid', '{}')`)
  .then(() => pool.end());
