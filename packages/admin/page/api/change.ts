import type { ApiRequest } from './attempt.ts';
import { askOwner, DECLINED, forOwner, PROBE, repeat } from './balancer.ts';
import { Problem } from './problem.ts';

/** Milliseconds. An action on many keys does not search for an absent owner once for each. */
const TRUST_MISS_FOR = 1_000;
/** Milliseconds. A change may take longer, but its repetition waits for the same answer. */
const REPEAT_AFTER = 10_000;

const UNCONFIRMED = {
  code: 'CONSOLE_OUT_OF_REACH',
  problem: 'The process has not confirmed the change. It may have been made.',
  remedy: 'Check its effect, or the audit log, before you repeat it.',
};

/**
 * Has a pipeline's owner make a change, or any process if the owner is out of reach. Throws `Problem`.
 *
 * A request without an answer may have been carried out. So the page first finds the process, and addresses the change to it alone.
 * That process carries it out once however often it arrives, as `src/api/at-most-once.ts` describes. Another process gets the change
 * only after the first has confirmed that it will never carry it out.
 */
export async function change(request: ApiRequest, pipeline: string): Promise<Response> {
  const owner = await askOwner(PROBE, pipeline, TRUST_MISS_FOR);
  const found = owner ?? (await repeat(PROBE));
  if (!found.ok) return found;
  const action = actionFor(found);
  try {
    let response = await deliver(owner === null ? request : forOwner(request, pipeline), action);
    if (response.status === DECLINED && (action === null || (await withdraw(action))))
      response = await deliver(request, actionFor(response));
    if (response.status !== DECLINED) return response;
  } catch (error) {
    if (!(error instanceof Problem)) throw error;
  }
  throw new Problem(UNCONFIRMED, 0);
}

interface Action {
  readonly process: string;
  readonly headers: Readonly<Record<string, string>>;
}

/** Null if the response does not name its process, as behind a proxy that removes the header. */
function actionFor(response: Response): Action | null {
  const process = processOf(response);
  if (process === null) return null;
  // `randomUUID` is missing from pages that are served over plain HTTP.
  const id = crypto.getRandomValues(new Uint32Array(4)).join('-');
  return { process, headers: { 'strandline-action': `${process} ${id}` } };
}

function deliver(request: ApiRequest, action: Action | null): Promise<Response> {
  if (action === null) return repeat(request, { isRepeatable: false });
  return repeat({ ...request, timeout: REPEAT_AFTER, headers: { ...request.headers, ...action.headers } });
}

async function withdraw({ process, headers }: Action): Promise<boolean> {
  const response = await repeat({ ...PROBE, headers });
  return response.status === 200 && processOf(response) === process;
}

function processOf(response: Response): string | null {
  return response.headers.get('strandline-process');
}
