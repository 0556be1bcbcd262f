import { spawn } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import pg from 'pg';

const pool = new pg.Pool({ connectionString: process.env.POSTGRES_URL });
await pool.query(`create table outbox (id serial primary key, key text not null, type text, payload jsonb);
  insert into outbox (key, type, payload) values ('a', 'Viewed', '{}'), ('a', 'Paid', '{"cents": 450}')`);
await pool.end();

const secret = Buffer.alloc(32, 'secret');
const receiver = createServer(async (request, response) => {
  const { 'webhook-id': id, 'webhook-timestamp': time, 'webhook-signature': signature } = request.headers;
  const body = await text(request);
  const expected = createHmac('sha256', secret).update(`${id}.${time}.${body}`).digest('base64');
  const { key, type, data } = JSON.parse(body);
  console.log(key, type, data.cents, signature === `v1,${expected}` ? 'signed' : 'forged');
  response.end(() => run.kill('SIGTERM'));
});
await once(receiver.listen(0, '127.0.0.1'), 'listening');

process.env.WEBHOOK_URL = `http://127.0.0.1:${receiver.address().port}`;
process.env.WEBHOOK_SECRET = `whsec_${secret.toString('base64')}`;
const run = spawn('strandline', ['run'], { stdio: 'inherit' });
console.log(`exit ${(await once(run, 'exit'))[0]}`);
receiver.close();
