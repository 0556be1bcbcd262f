// Like hold-servers.js, for a Patroni cluster.
import { startPatroni } from '../dist/index.js';

const { nodes } = await startPatroni({ version: '16' });
process.stdout.write(`${JSON.stringify(nodes.map(({ url }) => Number(new URL(url).port)))}\n`);
setInterval(() => undefined, 1_000);
