import { databaseKinds, type DatabaseKind } from '@strandline/test-kit';
import { readPage } from '../../../docs/pages.js';

/** A code block of the producers' page, and what the paragraph before it says of it. */
export interface Snippet {
  /** The bold words of that paragraph, or an empty string if it has none. */
  readonly library: string;
  readonly language: string;
  /** Those that the paragraph names after its first "on". */
  readonly databases: readonly DatabaseKind[];
  readonly code: string;
}

/** A text block of Java, or a raw string of C#. */
const STATEMENT = /(?<=""")[^]*?(?=""")/;

/** The SQL of a snippet in Java or C#. */
export function statementOf(code: string): string | undefined {
  return STATEMENT.exec(code)?.[0];
}

/** Every code block of the page. An `sql` block stands for the snippet before it, with that statement in place of its own. */
export function readSnippets(): Snippet[] {
  const snippets: Snippet[] = [];
  let caption = '';
  for (const token of readPage('examples/producers/README.md').tokens) {
    if (token.type === 'paragraph') caption = token.text;
    if (token.type !== 'code') continue;
    const library = /\*\*(.+?)\*\*/.exec(caption)?.[1] ?? '';
    const named = / on ([^.:]+)/.exec(caption)?.[1]?.toLowerCase() ?? '';
    const databases = databaseKinds.filter((kind) => named.includes(kind));
    const previous = snippets.at(-1);
    const body =
      token.lang === 'sql' && previous !== undefined
        ? { language: previous.language, code: previous.code.replace(STATEMENT, () => `\n${token.text}\n`) }
        : { language: token.lang ?? '', code: token.text };
    snippets.push({ library, databases, ...body });
    caption = '';
  }
  return snippets;
}
