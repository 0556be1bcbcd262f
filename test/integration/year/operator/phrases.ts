/** All the English that the operator understands. It knows no error code, and no command. */
import type { Fact } from '../team/environment.js';

const SAME_EVENTS: Fact[] = ['moved', 'renamed', 'restored', 'upgraded', 'failed over', 'new container'];

/** An "If …" is true if one of its phrases describes something that the team has done. */
export const CONDITIONS: readonly (readonly [RegExp, readonly Fact[]])[] = [
  [/\bmoved\b|\breplace[sd]\b/, SAME_EVENTS],
  [/(?<!^the pipeline was )\brenamed\b/, ['renamed']],
  [/^the pipeline was renamed\b/, ['renamed pipeline']],
  [/\bfurther consumer\b/, ['new pipeline']],
  [/\brestored\b/, ['restored']],
  [/\bupgraded\b/, ['upgraded']],
  [/\bfailover\b|\bfailed over\b|\bpromoted\b/, ['failed over']],
  [/(?<!\bno )\bcopy\b|\bcopied\b/, ['copied']],
  [/\brecreated\b/, ['recreated']],
  [/\b(?:another|a new) environment\b(?!'s)/, ['new', 'copied', 'recreated', 'new pipeline']],
  [/\boffset is another environment's, and this is no copy\b/, ['new', 'new pipeline']],
  // The question is whether the effects belong in the inbox's database.
  [/^they do not$/, ['wrong inbox URL']],
  [/\bpassword\b/, ['new password']],
  // The pipeline's URL is always right.
  [/\bwrong (?:database|server)\b/, []],
];

export const PHRASES = {
  condition: /^(?:- )?(?:Only if|If) (.*?)(?::|, (?=then|run|set|bring|stop|start|restart|correct|give))/,
  /** The team wants every event. */
  wish: /\bshould be delivered\b/,
  otherwise: /^(?:- )?Otherwise\b/,
  /** A sentence that goes on with the remedy of the one before it. */
  continues: /^(?:Then|Afterwards|After that|This gives up)\b/,
  givesUp: /^This gives up\b/,
  command: /`((?:npx )?strandline [^`]+)`/g,
  /** A command is a remedy only in a sentence that tells the reader to run it. */
  imperative: /\b(?:[Rr]un|with)\b[^`]*`/,
  sql: /`((?:alter|create|drop|grant|rename|select|set global|set persist) [^`]+)`/gi,
  variable:
    /\b(?:[Ss]et|[Cc]orrect|[Pp]oint|[Uu]pdate)\b[^.`]*?`?(?<!')\b([A-Z]+(?:_[A-Z]+)+)\b`?(?: to `([^`]+)`)?/g,
  /** The second group is the port of the server that is said to have it. */
  store: /\b([Bb]ring the SQL store along)\b(?=.*\b(?:schema|database) `?strandline)(?=.* at [\w.]+:(\d+)|)/g,
  name: /\b[Gg]o back to the name ([\w-]+)/g,
  inbox: /\b[Gg]ive the inbox's client this environment's URL\b/g,
  stop: /\b[Ss]top (?:the pipeline|its process|(?:all|every|any) (?:of its )?process)/g,
  restart: /\b[Rr]estart (?:the|its) (?:pipeline|process)/g,
  administrator: /\badministrator\b/,
  confirmation: /\bAdd --yes to confirm\b/,
  /** The lines of `status` that need attention. */
  problem: /^ {2}(?:! |key )/,
  stuckKey: /^ {2}key (\S+) \((?:held|parked)\)/,
  /** It passes by itself. If it lasts, the year fails as a stall. */
  wait: /\. Wait: /,
  countOfStuckKeys: /^ {2}! \d+ keys? (?:held|parked)/,
};
