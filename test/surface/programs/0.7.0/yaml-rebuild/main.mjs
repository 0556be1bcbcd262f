import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import pg from 'pg';

let command;
async function strandline(...args) {
  command = spawn('strandline', [...args, '--config', '.'], { stdio: ['ignore', 2, 2] });
  console.log(`${args[0]}: exit ${(await once(command, 'exit'))[0]}`);
}

const receiver = createServer(async (request, response) => {
  const { key, type, data, rebuild } = JSON.parse(await text(request));
  console.log(key, type, data.cents, rebuild ? 'rebuilt' : 'live');
  response.end(() => type === 'Paid' && !rebuild && command.kill('SIGTERM'));
});
await once(receiver.listen(0, '127.0.0.1'), 'listening');
process.env.WEBHOOK_URL = `http://127.0.0.1:${receiver.address().port}`;
process.env.WEBHOOK_SECRET = `whsec_${Buffer.alloc(32, 'secret').toString('base64')}`;

await strandline('setup', '--url', process.env.POSTGRES_URL);
const pool = new pg.Pool({ connectionString: process.env.POSTGRES_URL });
const insert = `insert into strandline_outbox (key, type, payload) values ('42', $1, '{"cents": 450}')`;
for (const type of ['Placed', 'Paid']) await pool.query(insert, [type]);
await pool.end();

await strandline('run');
await strandline('rebuild', '--key', '42', '--yes');
receiver.close();
