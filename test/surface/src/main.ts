/** `npm run surface`: updates the checked-in report. */
import { parseArgs } from 'node:util';
import { removals, writeReport } from './report.ts';
import { readSurface } from './surface.ts';

const { values } = parseArgs({
  options: { checkout: { type: 'string', default: '.' }, 'allow-removals': { type: 'boolean' } },
});
const surface = await readSurface(values.checkout);
const removed = values['allow-removals'] ? [] : removals(surface);
if (removed.length === 0) writeReport(surface);
else {
  process.stderr.write(
    `Removed from the public surface:\n  ${removed.join('\n  ')}\nRestore these, or run npm run surface -- --allow-removals for a breaking release.\n`,
  );
  process.exitCode = 1;
}
