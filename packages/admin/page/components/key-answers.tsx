import type { JSX } from 'preact';
import type { KeyWaitResponse, QuestionLabels } from '@strandline/admin';
import { UntrustedText } from './text.tsx';

/** The page imports no code of the server. The type keeps these the same as the commands' labels. */
const QUESTIONS: QuestionLabels = { why: 'Why it waits', resumes: 'Resumes by itself', action: 'What to do' };

/** The three answers about a key that waits. */
export function KeyAnswers({ wait }: { readonly wait: KeyWaitResponse }): JSX.Element {
  return (
    <dl class="answers">
      <dt>{QUESTIONS.why}</dt>
      <dd>
        <UntrustedText text={wait.why} />
      </dd>
      <dt>{QUESTIONS.resumes}</dt>
      <dd class={wait.resumesByItself ? '' : 'why'}>{wait.resumes}</dd>
      <dt>{QUESTIONS.action}</dt>
      <dd>
        <UntrustedText text={wait.action} />
      </dd>
    </dl>
  );
}
