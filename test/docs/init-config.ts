import { configText, type ConfigRequest } from '../../packages/cli/src/init/config-text.js';
import { readPage, type Page } from './pages.js';
import { applyChanges } from './shown-changes.js';

type ConfigFile = 'strandline.config.ts' | 'strandline.yaml';

/** What `init` decides for the table of First steps. `integration/guides` applies the same changes after running the command itself. */
const FIRST_STEPS: ConfigRequest = {
  flavour: 'postgres',
  choice: {
    name: 'shop-outbox-events',
    table: { schema: 'public', name: 'outbox_events' },
    create: false,
    mapping: { id: 'id', key: ['aggregate_id'], type: 'event_type', payload: 'payload', headers: null },
    start: 'now',
    deadLetters: true,
    role: 'strandline',
  },
  offsets: { directory: './offsets' },
  webhook: false,
  key: { why: 'orders the events of each aggregate', alternatives: [] },
  onGap: { action: 'repair', explanation: [], deletesRows: false },
};

/** The page's `diff` blocks for this file. */
export function changesOf(page: Page, file: ConfigFile): string[] {
  return page.blocks
    .filter(({ language, text }) => language === 'diff' && text.split('\n', 1).join().endsWith(` ${file}`))
    .map(({ text }) => text);
}

/** The page, after those whose project it continues. First steps changes no config. */
export function withEarlier(page: Page): Page[] {
  const earlier = /In the project of \[[^\]]+\]\((\w[\w-]*\.md)\)/.exec(page.text)?.[1];
  return earlier === undefined ? [page] : [...withEarlier(readPage(`docs/guides/${earlier}`)), page];
}

/** The config that `init` writes, with the changes of the page and of those that it continues. */
export function changedConfig(page: Page, file: ConfigFile): string {
  const isYaml = file === 'strandline.yaml';
  return withEarlier(page)
    .flatMap((each) => changesOf(each, file))
    .reduce(
      (text, shown) => applyChanges(shown, text),
      configText({ ...FIRST_STEPS, isYaml, webhook: isYaml }),
    );
}
