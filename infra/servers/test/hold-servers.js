// A run that starts servers, says where they are, and waits to be killed. Plain JavaScript on the built package: the
// test kills this very process, so nothing may stand between.
import * as starters from '../dist/index.js';

const starts = process.argv.slice(3).map((name) => starters[name]({ origin: 'local' }));
const servers = await Promise.all(starts).catch(({ code, message }) => {
  process.stdout.write(`${JSON.stringify({ code, message })}\n`);
  process.exit(1);
});
const held = servers.map(({ port, brokers, dataDirectory }) => ({
  port: port ?? Number(brokers[0].split(':')[1]),
  dataDirectory,
}));
process.stdout.write(`${JSON.stringify(held)}\n`);
if (process.argv[2] === 'hold') setInterval(() => undefined, 1_000);
