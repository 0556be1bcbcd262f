import { problemFrom } from '../api/problem.ts';
import { notify, notifyProblem } from '../state/notices.ts';
import { refreshAll } from '../state/polled.ts';
import { amount } from '../text/numbers.ts';
import { visible } from '../text/visible.ts';
import { by, tokenRequired } from '../browser/settings.ts';

/** The operator's name, for the audit log. */
export function operatorField(): { by?: string } {
  const name = by.value.trim();
  return name === '' ? {} : { by: name };
}

/** Runs an action and shows a notice with its result or error. Returns whether it succeeded. */
export async function runAction<T>(
  what: string,
  run: () => Promise<T>,
  done: (result: T) => string,
  undo: ((result: T) => (() => void) | null) | null = null,
): Promise<boolean> {
  try {
    const result = await run();
    notify(done(result), undo?.(result) ?? null);
    refreshAll();
    return true;
  } catch (error) {
    const problem = problemFrom(error);
    if (problem.code === 'ADMIN_TOKEN') tokenRequired.value = true;
    notifyProblem(`${what} failed.`, problem);
    return false;
  }
}

/** Runs an action on each key in sequence. A failure is reported and does not stop the remaining keys. */
export async function runActionOnEach(
  what: string,
  keys: readonly string[],
  change: (key: string) => Promise<unknown>,
  outcome: string,
): Promise<void> {
  let done = 0;
  for (const key of keys) {
    try {
      await change(key);
      done += 1;
    } catch (error) {
      notifyProblem(`${what} ${visible(key, 80)} failed.`, problemFrom(error));
    }
  }
  refreshAll();
  if (done > 0) notify(`${amount(done, 'key')} ${outcome}.`);
}
