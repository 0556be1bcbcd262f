/*
 * An engine stops a container with SIGTERM to process 1, and the kernel kills all other processes as soon as that one exits. A pipeline
 * therefore drains only if each process above it passes the signal on, and waits. These do not:
 *
 * - A shell without a trap. npm, pnpm and `node --run` start a script through one, which stays unless the script says `exec`. It dies
 *   of the signal, and the package manager exits with it. As process 1 it ignores the signal, until the engine sends SIGKILL.
 * - Yarn 1, which passes the signal on but exits at once.
 *
 * An init such as tini changes nothing, because it exits with its child.
 */
import path from 'node:path';
import { warning, type Logger } from '@strandline/core';
import { ancestors, type Ancestor } from '../../process/ancestors.js';

type Kind = 'init' | 'manager' | 'script' | 'terminal' | 'strandline' | 'other';

const INIT = /^(tini(-static)?|dumb-init|docker-init|podman-init|catatonit)$/;
const MANAGER = /^(npm|npx|pnpm|yarn(pkg)?|corepack|--run)\b/;
const SHELL = /^-?(a|ba|da|z)?sh$/;

export function warnIfUnableToDrain(log: Logger): void {
  const program = drainObstacle(ancestors(), process.env);
  if (program === undefined) return;
  log.warn(
    warning(
      /** A warning: in this container, a package manager or a shell keeps SIGTERM from draining the pipelines. Make `strandline` the container's command, or start it with `exec`. */
      'CLI_NO_DRAIN',
      'Make strandline itself the container\'s command, as in CMD ["node_modules/.bin/strandline", "run"]. In a script of a shell, npm or pnpm, you can put exec before it instead.',
    ),
    `this container runs strandline through ${program}, so a stop kills running handlers, and their events are delivered again`,
  );
}

/**
 * The name of the program because of which a stop of the container does not drain.
 *
 * @param above from process 1 down
 */
export function drainObstacle(above: readonly Ancestor[], env: NodeJS.ProcessEnv): string | undefined {
  const kinds = above.map(kindOf);
  // Ctrl-C reaches the whole process group, and the container outlives the command.
  if (kinds.includes('terminal')) return undefined;
  // What another program does with a signal is unknown, so only the processes above it count.
  const known = kinds.includes('other') ? above.slice(0, kinds.indexOf('other')) : above;
  const manager = known.find((one) => kindOf(one) === 'manager');
  // Such a program is a supervisor or a test runner, unless a package's script has started it for us, as with cross-env.
  if (known.length < above.length && (manager === undefined || env['npm_lifecycle_event'] === undefined))
    return undefined;
  const shell = known.find((one) => kindOf(one) === 'script' && !one.handlesSigterm);
  const isYarn1 = manager !== undefined && env['npm_config_user_agent']?.startsWith('yarn/1.') === true;
  const obstacle = shell === undefined && !isYarn1 ? undefined : (manager ?? shell);
  return obstacle && nameOf(obstacle).replace(/^--run$/, 'node --run');
}

function kindOf(ancestor: Ancestor): Kind {
  const name = nameOf(ancestor);
  if (INIT.test(name)) return 'init';
  if (MANAGER.test(name)) return 'manager';
  // With --watch, the command starts itself again.
  if (name === 'strandline') return 'strandline';
  if (!SHELL.test(name)) return 'other';
  return ancestor.words.slice(1).every((word) => word.startsWith('-')) ? 'terminal' : 'script';
}

/** For Node, that of its script. */
function nameOf({ words: [program = '', ...args] }: Ancestor): string {
  const isNode = path.basename(program) === 'node';
  const script = isNode ? args.find((word) => word === '--run' || !word.startsWith('-')) : undefined;
  return path.basename(script ?? program).replace(/\.[cm]?js$/, '');
}
