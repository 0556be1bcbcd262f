import { timedOut } from './errors.js';

/**
 * Runs an operation for at most `timeout` milliseconds, and then aborts its signal. It does not wait for the operation to
 * react, because a client can be stuck in a step that ignores signals, such as fetching credentials.
 *
 * @throws BrokerError `BROKER_UNAVAILABLE` at the deadline
 */
export function withDeadline<T>(
  broker: string,
  timeout: number,
  run: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const controller = new AbortController();
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => {
      reject(timedOut(broker, timeout));
      controller.abort();
    }, timeout);
    void run(controller.signal)
      .then(resolve, reject)
      .finally(() => {
        clearTimeout(timer);
      });
  });
}
