import { readFileSync } from 'node:fs';
import { constants } from 'node:os';

export interface Ancestor {
  /** The words of its command line. npm replaces them by a title, such as `npm exec strandline run`. */
  readonly words: readonly string[];
  readonly handlesSigterm: boolean;
}

/**
 * The processes above this one, from process 1 down to its parent. Empty if process 1 is not among them, as after `docker exec`, or if
 * there is no /proc to ask.
 */
export function ancestors(): readonly Ancestor[] {
  const found: Ancestor[] = [];
  try {
    for (let status = read('self', 'status'); !isFirst(status);) {
      const parent = fieldOf(status, 'PPid') ?? '0';
      status = read(parent, 'status');
      const caught = BigInt(`0x${fieldOf(status, 'SigCgt') ?? '0'}`);
      found.unshift({
        words: read(parent, 'cmdline').match(/[^\s\0]+/g) ?? [],
        handlesSigterm: ((caught >> BigInt(constants.signals.SIGTERM - 1)) & 1n) === 1n,
      });
    }
  } catch {
    return [];
  }
  return found;
}

/** /proc may be that of an outer namespace. `NSpid` ends with the id in the process's own. */
function isFirst(status: string): boolean {
  return /(^|\s)1$/.test(fieldOf(status, 'NSpid') ?? fieldOf(status, 'Pid') ?? '');
}

function fieldOf(status: string, name: string): string | undefined {
  return new RegExp(`^${name}:\\s*(.*)$`, 'm').exec(status)?.[1];
}

function read(pid: string, file: string): string {
  return readFileSync(`/proc/${pid}/${file}`, 'utf8');
}
