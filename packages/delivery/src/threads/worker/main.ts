import { parentPort, workerData, type MessagePort } from 'node:worker_threads';
import { loadTracing } from '@strandline/outbox/internal/trace';
import { checked } from '@strandline/core/mistakes';
import { Mistakes } from '../../config/mistakes.js';
import { answering } from '../inbox-questions.js';
import { SharedState } from '../shared-state.js';
import { encodeThrown } from '../wire/thrown.js';
import type { FromThread, ThreadData, ToThread } from '../messages.js';
import { CallRunner, ResultSender } from './call-runner.js';
import { LogSender } from './log-sender.js';
import { loadHandler, type LoadedHandler } from './load-handler.js';

/** The entry point of a worker thread: loads the handler modules, then runs the calls that it is sent. */
async function main(port: MessagePort, data: ThreadData): Promise<void> {
  const post = (message: FromThread): void => {
    port.postMessage(message, message instanceof ArrayBuffer ? [message] : []);
  };
  const handlers = await loadAll(data, post);
  // The module may have left a timer or socket that would keep the thread alive.
  if (handlers === null) process.exit(1);
  await loadTracing();
  const shared = new SharedState(data.shared);
  const results = new ResultSender(post);
  const logs = new LogSender(shared, post);
  const { isBatched, acrossKeys, hasGroups } = data;
  const mistakes = new Mistakes(data.failsMistakes, (mistake) => {
    post({ type: 'mistake', mistake });
  });
  mistakes.lacksTypes = data.lacksTypes;
  const callable = handlers.map((handler) => checked(handler));
  const calls = new CallRunner({
    handlers: callable,
    isBatched,
    acrossKeys,
    hasGroups,
    shared,
    results,
    logs,
    mistakes,
  });
  if (data.heartbeatInterval !== null) {
    setInterval(() => {
      shared.count(SharedState.HEARTBEAT);
    }, data.heartbeatInterval);
  }
  process.once('exit', () => {
    results.flush();
  });
  const answerOf = answering(handlers);
  port.on('message', (message: ToThread) => {
    if (message instanceof ArrayBuffer) calls.take(message);
    else if (message.type === 'abort') calls.abort(message.id, message.reason);
    else if (message.type === 'question')
      answerOf(message.question).then(
        (answer) => {
          post({ type: 'answer', id: message.id, answer });
        },
        (error: unknown) => {
          post({ type: 'answer', id: message.id, error: encodeThrown(error) });
        },
      );
    else void end(handlers);
  });
  post({ type: 'ready' });
}

async function loadAll(
  { modules }: ThreadData,
  post: (message: FromThread) => void,
): Promise<readonly LoadedHandler[] | null> {
  const handlers: LoadedHandler[] = [];
  for (const [module, url] of modules.entries()) {
    try {
      handlers.push(await loadHandler(url));
    } catch (error) {
      post({ type: 'not-loaded', module, error: encodeThrown(error) });
      return null;
    }
  }
  return handlers;
}

/** Closes the handlers and exits. */
async function end(handlers: readonly LoadedHandler[]): Promise<void> {
  await Promise.allSettled([...new Set(handlers)].map(async (handler) => handler.close?.()));
  process.exit(0);
}

if (parentPort !== null) await main(parentPort, workerData as ThreadData);
