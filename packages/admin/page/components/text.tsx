import type { JSX } from 'preact';
import { visible, visibleRuns } from '../text/visible.ts';

/**
 * Renders untrusted text. Invisible characters are shown by their code, and the text cannot reorder its surroundings.
 */
export function UntrustedText({ text }: { readonly text: string }): JSX.Element {
  return (
    <bdi dir="ltr" class="foreign">
      {visibleRuns(text).map((part, at) =>
        part.hidden ? (
          <span key={at} class="hidden-char" title="Invisible character">
            {part.text}
          </span>
        ) : (
          part.text
        ),
      )}
    </bdi>
  );
}

/** The number of characters shown from the start and the end of a long key. */
const HEAD = 60;
const TAIL = 20;

/** Renders a key, with the middle omitted if it is long. */
export function KeyText({
  text,
  whole = false,
}: {
  readonly text: string;
  readonly whole?: boolean;
}): JSX.Element {
  if (whole || text.length <= HEAD + TAIL + 1) {
    return (
      <code class="key">
        <UntrustedText text={text} />
      </code>
    );
  }
  return (
    <code class="key" title={visible(text, 500)}>
      <UntrustedText text={`${text.slice(0, HEAD)}…${text.slice(-TAIL)}`} />
      <span class="dim"> ({text.length} characters)</span>
    </code>
  );
}

export function GroupText({ name }: { readonly name: string }): JSX.Element {
  return name === '' ? <>(no group)</> : <KeyText text={name} />;
}
