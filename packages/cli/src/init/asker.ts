import type { Writable } from 'node:stream';
import { CliError } from '../errors.js';
import { terminalOf } from '../output/escaping.js';
import { loadPrompts } from '../output/prompts.js';
import type { Streams } from '../output/streams.js';
import { printable } from '../output/text.js';

export interface Answer<T> {
  readonly value: T;
  readonly label: string;
  /** An explanation shown beside the label. */
  readonly hint?: string;
}

/** Prompts the user. Each method throws `CLI_CANCELLED` on Ctrl-C. */
export interface Asker {
  text(question: string, options?: TextOptions): Promise<string>;
  /** The first answer is the default. */
  choose<T>(question: string, answers: readonly Answer<T>[]): Promise<T>;
  confirm(question: string): Promise<boolean>;
}

export interface TextOptions {
  readonly initial?: string;
  /** Not shown while it is typed. */
  readonly secret?: boolean;
  /** Returns a validation message, or null if the text is valid. */
  readonly check?: (text: string) => string | null;
}

/** Returns null without a terminal. The prompt library is loaded at the first question. */
export function terminalAsker({ stdin, stdout, stderr }: Streams): Asker | null {
  if (stdin.isTTY !== true || stdout.isTTY !== true) return null;
  // Prompts go to stderr, because stdout carries the command's result and may be redirected.
  const common = { input: stdin, output: terminalOf(stderr) as unknown as Writable };
  return {
    async text(question, { initial, secret, check } = {}) {
      const { isCancel, password, text } = await loadPrompts();
      const validate = (value: string | undefined): string | undefined =>
        printable(check?.(value ?? '') ?? '') || undefined;
      const answer =
        secret === true
          ? await password({ ...common, message: printable(question), validate })
          : await text({
              ...common,
              message: printable(question),
              validate,
              ...(initial === undefined ? {} : { initialValue: initial }),
            });
      if (isCancel(answer)) throw cancelled();
      return answer;
    },
    async choose(question, answers) {
      const { isCancel, select } = await loadPrompts();
      const index = await select<number>({
        ...common,
        message: printable(question),
        options: answers.map(({ label, hint }, value) => ({
          value,
          label: printable(label),
          ...(hint === undefined ? {} : { hint: printable(hint) }),
        })),
      });
      const answer = isCancel(index) ? undefined : answers[index];
      if (answer === undefined) throw cancelled();
      return answer.value;
    },
    async confirm(question) {
      const { confirm, isCancel } = await loadPrompts();
      const answer = await confirm({ ...common, message: printable(question), initialValue: false });
      if (isCancel(answer)) throw cancelled();
      return answer;
    },
  };
}

function cancelled(): Error {
  return new CliError('CLI_CANCELLED', 'Cancelled. Nothing was changed.', 'Run init again to start over.');
}
