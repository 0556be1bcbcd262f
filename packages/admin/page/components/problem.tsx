import type { JSX } from 'preact';
import type { Problem } from '../api/problem.ts';
import { withButtons } from '../text/buttons.ts';
import { UntrustedText } from './text.tsx';

export function ProblemBox({ problem }: { readonly problem: Problem | null }): JSX.Element | null {
  if (problem === null) return null;
  return (
    <div class="problem" role="alert">
      <p>
        <strong>
          <UntrustedText text={problem.message} />
        </strong>{' '}
        <code class="dim">{problem.code}</code>
      </p>
      <p>
        <UntrustedText text={withButtons(problem.remedy, problem.commands)} />
      </p>
    </div>
  );
}
