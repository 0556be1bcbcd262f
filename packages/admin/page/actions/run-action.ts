import { problemFrom } from '../api/problem.ts';
import { notify, notifyProblem } from '../state/notices.ts';
import { refreshAll } from '../state/polled.ts';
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
    failed(what, error);
    return false;
  }
}

/** Runs a dry run. Returns null, after a notice, if it fails. */
export function askForPlan<Plan>(
  action: string,
  ask: () => Promise<{ readonly plan: Plan }>,
): Promise<Plan | null> {
  return ask().then(
    ({ plan }) => plan,
    (error: unknown) => {
      failed(`The plan for the ${action}`, error);
      refreshAll();
      return null;
    },
  );
}

/** Runs an action on each key in sequence. A failure is reported and does not stop the remaining keys. */
export async function runActionOnEach<T>(
  what: string,
  keys: readonly string[],
  change: (key: string) => Promise<T>,
  done: (results: readonly T[]) => string,
): Promise<void> {
  const results: T[] = [];
  for (const key of keys) {
    try {
      results.push(await change(key));
    } catch (error) {
      failed(`${what} ${visible(key, 80)}`, error);
    }
  }
  refreshAll();
  if (results.length > 0) notify(done(results));
}

function failed(what: string, error: unknown): void {
  const problem = problemFrom(error);
  if (problem.code === 'ADMIN_TOKEN') tokenRequired.value = true;
  notifyProblem(`${what} failed.`, problem);
}
