import type { ComponentChildren, JSX } from 'preact';
import { useId } from 'preact/hooks';

interface PanelOptions {
  readonly title: string;
  /** Buttons shown beside the title. */
  readonly tools?: ComponentChildren;
  readonly children: ComponentChildren;
}

export function Panel({ title, tools, children }: PanelOptions): JSX.Element {
  const id = useId();
  return (
    <section class="panel" aria-labelledby={id}>
      <header>
        <h2 id={id}>{title}</h2>
        {tools !== undefined && <div class="tools">{tools}</div>}
      </header>
      {children}
    </section>
  );
}

export function EmptyState({ children }: { readonly children: ComponentChildren }): JSX.Element {
  return <p class="nothing">{children}</p>;
}

export function Facts({
  facts,
}: {
  readonly facts: readonly (readonly [string, ComponentChildren])[];
}): JSX.Element {
  return (
    <dl class="facts">
      {facts.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** Until a request has answered or failed, an empty page would look as if there were nothing to show. */
export function Loading({
  data,
  problem,
}: {
  readonly data: unknown;
  readonly problem: unknown;
}): JSX.Element | null {
  return data === null && problem === null ? (
    <p class="nothing" aria-busy="true">
      Loading …
    </p>
  ) : null;
}
