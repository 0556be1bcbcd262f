import { Failure, throwViolations } from '../failure.js';
import { judgeIncidents, type Incident } from '../oracle.js';
import type { Environment, Outcome } from '../team/environment.js';
import { INBOX_URL } from '../team/repository.js';
import { PHRASES } from './phrases.js';
import { CANNOT_FOLLOW, readMessage, type Action, type Instructions } from './read-message.js';

/** A failure's text, and the state of things when it was asked for. */
interface Message {
  readonly text: string;
  readonly from: number;
  readonly asAdministrator: boolean;
}

/**
 * Does what a failure's message says, and nothing else. If a remedy fails in its turn, it follows that message instead. It then
 * tries again what had failed first. The oracle ends this after three remedies.
 */
export class Operator {
  readonly #incidents = new Map<Environment, Incident>();

  /** Runs a command of the team's own until it succeeds. */
  async run(environment: Environment, line: string, asAdministrator: boolean): Promise<void> {
    for (;;) {
      const from = environment.lastSerial;
      const { code, text } = await environment.type(line, asAdministrator);
      if (code === 0) return;
      await this.#mustFollow(environment, { text, from, asAdministrator });
    }
  }

  /** Starts a process if none runs, and follows the message of one that has ended. Returns whether it had to. */
  async keepRunning(environment: Environment): Promise<boolean> {
    for (let acted = false, from = 0; ; acted = true) {
      const text = await environment.processes.reap();
      if (text !== null) {
        environment.quote(text);
        await this.#mustFollow(environment, { text, from, asAdministrator: false });
      } else if (environment.processes.count > 0) return acted;
      from = environment.lastSerial;
      if (environment.processes.count === 0) await environment.start();
    }
  }

  /** For a process that stays up and does not deliver. Returns whether `status` had a remedy. */
  async askStatus(environment: Environment): Promise<boolean> {
    const from = environment.lastSerial;
    const isIntended = (problem: string): boolean =>
      PHRASES.wait.test(problem) ||
      PHRASES.countOfStuckKeys.test(problem) ||
      environment.stuckKeys.has(PHRASES.stuckKey.exec(problem)?.[1] ?? '');
    for (const text of await problemsOf(environment))
      if (!isIntended(text) && (await this.#follow(environment, { text, from, asAdministrator: false })))
        return true;
    return false;
  }

  /** Runs the command that `status` prints for each held or parked key. This is no incident. */
  async freeKeys(environment: Environment): Promise<void> {
    const problems = (await problemsOf(environment, ' --verbose')).filter((problem) =>
      PHRASES.stuckKey.test(problem),
    );
    const lines = problems
      .flatMap((problem) => readMessage(problem, environment.facts)?.actions ?? [])
      .filter(({ kind }) => kind === 'command')
      .map(({ text }) => text);
    if (problems.length > 0 && lines.length === 0) throw new Failure(CANNOT_FOLLOW, 'status frees no key');
    for (const line of new Set(lines)) {
      const { code } = await paste(environment, line, false);
      if (code !== 0) throw new Failure('A printed command fails', line);
    }
    environment.stuckKeys.clear();
  }

  closeIncident(environment: Environment): void {
    this.#incidents.delete(environment);
  }

  async #mustFollow(environment: Environment, message: Message): Promise<void> {
    this.#incidentOf(environment);
    if (!(await this.#follow(environment, message)))
      throw new Failure(CANNOT_FOLLOW, `it has no remedy for ${environment.name}`);
  }

  /** Returns whether there was anything to do. */
  async #follow(environment: Environment, message: Message): Promise<boolean> {
    const instructions = readMessage(message.text, environment.facts);
    if (instructions === null || instructions.actions.length === 0) return false;
    const { remedies } = this.#incidentOf(environment);
    const asAdministrator = message.asAdministrator || instructions.needsAdministrator;
    const last = instructions.actions.findLast(({ kind }) => kind === 'command');
    for (const action of instructions.actions) {
      const from = environment.lastSerial;
      const { code, text } = await act(environment, action, instructions, asAdministrator);
      // A stop or a restart is no command, but a message that asks for nothing else must not be followed for ever.
      if (!['stop', 'restart'].includes(action.kind) || instructions.actions.length === 1)
        remedies.push({
          action: action.text,
          pipeline: /--pipeline (\S+)/.exec(action.text)?.[1] ?? null,
          from: message.from,
          upTo: environment.lastSerial,
          givesUp: withoutPipeline(action) === withoutPipeline(last) ? instructions.givesUp : null,
        });
      throwViolations(environment.name, judgeIncidents(environment.life));
      if (code !== 0 && (await this.#follow(environment, { text, from, asAdministrator }))) break;
    }
    return true;
  }

  #incidentOf(environment: Environment): Incident {
    const incident = this.#incidents.get(environment) ?? {
      touched: environment.facts.size > 0,
      remedies: [],
    };
    this.#incidents.set(environment, incident);
    if (!environment.life.incidents.includes(incident)) environment.life.incidents.push(incident);
    throwViolations(environment.name, judgeIncidents(environment.life));
    return incident;
  }
}

/** What a message says of its last command also holds for the same command with another pipeline. */
function withoutPipeline(action: Action | undefined): string | undefined {
  return action?.text.replace(/ --pipeline \S+/, '');
}

const DONE: Outcome = { code: 0, text: '' };

async function act(
  environment: Environment,
  action: Action,
  { givesUp }: Instructions,
  asAdministrator: boolean,
): Promise<Outcome> {
  const { application, spareValues, host, database } = environment;
  if (action.kind === 'command' && !/^(?:npx )?strandline run\b/.test(action.text)) {
    // No write is in progress while events are given up, so the oracle knows exactly which ones.
    const mustPause = givesUp !== null && application.isWriting;
    if (mustPause) await application.pause();
    const outcome = await paste(environment, action.text, asAdministrator);
    if (mustPause) application.resume();
    return outcome;
  }
  environment.note(`${action.kind}: ${action.text}`);
  if (action.kind === 'sql') {
    await host.sql(database, action.text).catch((error: unknown) => {
      throw new Failure('A printed statement fails', `${action.text}: ${String(error)}`);
    });
  } else if (action.kind === 'store') {
    const { formerStore } = environment;
    environment.formerStore = null;
    if (formerStore === null) return DONE;
    if (action.value !== undefined && Number(action.value) !== formerStore.host.port)
      throw new Failure(CANNOT_FOLLOW, `the SQL store is not at the port ${action.value}`);
    await host.restore(database, formerStore, 'store');
  } else if (action.kind === 'name') {
    if (!environment.restoreName(action.text))
      throw new Failure(CANNOT_FOLLOW, `no pipeline had the name ${action.text}`);
  } else if (action.kind === 'inbox') {
    environment.setVariable(INBOX_URL, '');
    await environment.stop();
  } else if (action.kind === 'variable') {
    const value = action.value ?? spareValues.get(action.text);
    if (value === undefined) throw new Failure(CANNOT_FOLLOW, `it gives no value for ${action.text}`);
    environment.setVariable(action.text, value);
    await environment.stop();
  } else await environment.stop();
  return DONE;
}

/** `--yes` stands for typing yes. A command that has asked once in a year is not started a second time only to ask again. */
async function paste(environment: Environment, line: string, asAdministrator: boolean): Promise<Outcome> {
  const { confirmed } = environment;
  const command = line.replaceAll(/ --(?:dotenv|pipeline) \S+/g, '');
  if (!confirmed.has(command)) {
    const outcome = await environment.type(line, asAdministrator);
    if (!PHRASES.confirmation.test(outcome.text)) return outcome;
    confirmed.add(command);
  }
  return environment.type(`${line} --yes`, asAdministrator);
}

/** Each problem that `status` reports, with the lines that are indented below it. */
async function problemsOf(environment: Environment, flags = ''): Promise<string[]> {
  const { text } = await environment.type(`strandline status${flags} --dotenv ${environment.dotenv}`, false);
  const blocks = text.split(/\n(?! {4})/);
  return blocks.filter((block) => PHRASES.problem.test(block));
}
