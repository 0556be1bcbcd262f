import type { Intent } from '../identity/facts.js';
import type { IdentityGuard } from '../identity/guard.js';
import { unlessStopped } from '../support/errors.js';
import type { IdentityCheck, OperationsContext } from './context.js';

/** The guard as commands use it. */
export function identityCheck(
  context: Pick<OperationsContext, 'name' | 'runner' | 'signal'>,
  guard: IdentityGuard,
): IdentityCheck {
  const check = async (intent: Intent): Promise<void> => {
    // An owner has passed these checks, and its source has checked the offset.
    if (context.runner.sessions().length > 0) return;
    // After a stop, the command itself reports that its stores are closed.
    const none = (): undefined => undefined;
    const known = context.signal.aborted ? { urlDatabase: none, address: none } : {};
    await unlessStopped(context, () => guard.check(intent, known));
  };
  return {
    check: (effect = 'change') => check(effect),
    checkReplacement: (force) => check(force ? 'force' : 'replace'),
    checkEnvironment: check,
  };
}
