/** Faults that the year must catch. Each is put into a copy of the installed package, which is bundled but not minified. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';

type Edit = readonly [pattern: RegExp, replacement: string];

export interface Fault {
  readonly name: string;
  readonly edits: readonly Edit[];
  /** It passes without the fault. */
  readonly sequence: string;
  readonly caughtAs: RegExp;
}

/** The bundler may add a number to a name. */
function atStartOf(name: string, statement: string): Edit {
  return [new RegExp(`function ${name}\\d*\\(.*\\) \\{`, 'g'), `$& ${statement}`];
}

export const FAULTS: readonly Fault[] = [
  {
    name: 'as in 0.6.0, a second pipeline is told to reset every pipeline',
    edits: [
      atStartOf('hasKnownNeighbour', 'return false;'),
      [/\("setup", "--new-environment"\)/g, '("setup", "--reset")'],
      [/ && !own\.includes\("--reset"\)/g, ''],
    ],
    sequence: 'postgres 17: restore-to-staging(new-server,both,setup) add-pipeline(rolling)',
    caughtAs: /in production/,
  },
  {
    name: 'as in 0.6.0, a restore with swapped names is told to rename the pipeline',
    edits: [
      [
        /const drop = step\d*\(\s*`select pg_drop_replication_slot\(.\$\{slot\.name/g,
        `throw Object.assign(new Error('The slot is taken. Choose another pipeline name.'), { code: 'SETUP_CHOICE', remedy: 'Choose another pipeline name.' }); $&`,
      ],
    ],
    sequence: 'postgres 17: swap-names(production,setup)',
    caughtAs: /cannot follow a message/,
  },
  {
    name: 'a moved database is told to reset its pipeline',
    edits: [
      [
        /(\[MOVED_HERE\d*, advise\d*`run \$\{strandline\d*)\("verify", "--repair"\)/g,
        '$1("setup", "--reset")',
      ],
    ],
    sequence: 'mariadb: move(production,both,start)',
    caughtAs: /in production: .* gave up .* outside a preview or a copy/,
  },
  {
    name: 'a reset does not say that it gives up events',
    edits: [atStartOf('givingUp', 'return steps;')],
    sequence: 'postgres 17: restore-to-staging(in-place,both,start)',
    caughtAs: /gives up events, and says so|every event takes effect once/,
  },
  {
    name: "a physical copy takes production's offset",
    edits: [atStartOf('isReached', 'return true;')],
    sequence: 'postgres 17: copy-while-stopped(start)',
    caughtAs: /no foreign or earlier event.*in staging/,
  },
  {
    name: 'as in 0.7.0, a renamed pipeline makes a first start',
    edits: [atStartOf('formerName', 'return undefined;')],
    sequence: 'postgres 17: rename-pipeline(production,orders,setup)',
    caughtAs: /every event takes effect once.*in production/,
  },
  {
    name: "as in 0.7.0, an inbox writes to another environment's database",
    edits: [[/function roleOf\d*\(\{ environment, had \}.*\) \{/g, '$& return "first";']],
    sequence: 'postgres 17: wrong-inbox-url(staging,start)',
    // Staging is judged first, and its effects have gone to production.
    caughtAs: /Delivery does not resume: in staging/,
  },
];

/** Throws if the package no longer has the code that an edit changes. */
export function putIn(modules: string, { edits }: Fault): void {
  const folder = path.join(modules, 'strandline', 'packages', 'strandline', 'dist');
  const files = readdirSync(folder)
    .filter((name) => name.endsWith('.js'))
    .map((name) => path.join(folder, name));
  for (const [pattern, replacement] of edits) {
    const found = files.filter((file) => readFileSync(file, 'utf8').search(pattern) !== -1);
    if (found.length === 0) throw new Error(`The package has no ${String(pattern)}.`);
    for (const file of found) writeFileSync(file, readFileSync(file, 'utf8').replace(pattern, replacement));
  }
}
