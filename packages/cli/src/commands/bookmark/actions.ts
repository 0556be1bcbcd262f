import { advise, bytesText, durationText, strandline } from '@strandline/core';
import type { BookmarkClient, BookmarkView } from '@strandline/pipeline';
import { confirm } from '../../command-kit/confirm.js';
import { CliError } from '../../errors.js';
import type { PipelineFlags } from '../../command-kit/options.js';
import type { parseLogTarget } from '../../command-kit/log-target.js';
import type { CommandContext } from '../../command-kit/runner.js';
import { written } from '../../output/streams.js';
import { amount, json, printable, table } from '../../output/text.js';

type BookmarkContext = CommandContext<BookmarkClient>;

export interface CreateOptions extends PipelineFlags {
  readonly at?: ReturnType<typeof parseLogTarget>;
}

export interface DeleteOptions extends PipelineFlags {
  readonly yes?: true;
}

const HEAD = ['NAME', 'CREATED AT', 'LOG BEHIND', 'USABLE UNTIL', 'POSITION'];

export async function create(
  { pipeline, client, streams }: BookmarkContext,
  name: string,
  options: CreateOptions,
): Promise<void> {
  const created = await client.create(name, options.at);
  const view = await client.show(name);
  const { keptBy, usableUntil } = view ?? {};
  const bookmark = { ...created, keptBy, usableUntil };
  const { timeWarning } = created.identity;
  await written(
    streams.stdout,
    options.json === true
      ? json({ pipeline, bookmark })
      : `Created bookmark "${bookmark.name}" at ${printable(bookmark.position)} for pipeline "${pipeline}".\n` +
          `${lifetimeText(view)}\n` +
          (timeWarning === undefined ? '' : `A replay from it will exit with 5. ${timeWarning}\n`),
  );
}

export async function list(
  { pipeline, client, streams }: BookmarkContext,
  options: PipelineFlags,
): Promise<void> {
  const bookmarks = await client.list();
  const rows = bookmarks.length === 0 ? '' : table([HEAD, ...bookmarks.map(row)]);
  await written(
    streams.stdout,
    options.json === true
      ? json({ pipeline, bookmarks })
      : `${rows}${pipeline}: ${amount(bookmarks.length, 'bookmark')}\n`,
  );
}

/** Throws `CLI_NOTHING_FOUND`. */
export async function show(
  { pipeline, client, streams }: BookmarkContext,
  name: string,
  options: PipelineFlags,
): Promise<void> {
  const bookmark = await client.show(name);
  if (bookmark === null) throw noBookmark(pipeline, name);
  const { position, identity, committedAt, createdAt } = bookmark;
  const fields = [
    ['name', bookmark.name],
    ['pipeline', pipeline],
    ['position', position],
    ...(committedAt === null ? [] : [['committed at', committedAt]]),
    ['created at', createdAt],
    ['log behind', reachText(bookmark)],
    ...(typeof bookmark.usableUntil === 'string' ? [['usable until', bookmark.usableUntil]] : []),
    ...Object.entries(identity),
  ];
  await written(streams.stdout, options.json === true ? json({ pipeline, bookmark }) : table(fields));
}

/** Throws `CLI_NOTHING_FOUND`. */
export async function remove(
  { pipeline, client, streams }: BookmarkContext,
  name: string,
  { yes, json: asJson }: DeleteOptions,
): Promise<void> {
  await confirm(`Delete bookmark "${name}" of pipeline "${pipeline}"?`, yes, streams);
  if (!(await client.delete(name))) throw noBookmark(pipeline, name);
  await written(
    streams.stdout,
    asJson === true
      ? json({ pipeline, deleted: name })
      : `Deleted bookmark "${name}" of pipeline "${pipeline}".\n`,
  );
}

function row(bookmark: BookmarkView): string[] {
  const { name, createdAt, position } = bookmark;
  return [name, createdAt, reachText(bookmark), bookmark.usableUntil ?? '-', position];
}

function lifetimeText(view: BookmarkView | null): string {
  const { keptBy, usableUntil = null } = view ?? {};
  if (keptBy === undefined) return 'Cannot determine how long the bookmark will stay usable.';
  if (keptBy === null)
    return (
      'Later events are not retained once they are handled, so a replay from this bookmark may fail. Set history in ' +
      'the config, and start the pipeline before you create a bookmark.'
    );
  if (usableUntil === null) return 'It stays usable as long as the server keeps its log.';
  const seconds = Math.max(0, (Date.parse(usableUntil) - Date.now()) / 1_000);
  // A week of retention should not read as 6 d 23 h because the command took a moment.
  const left = durationText(seconds < 3_000 ? Math.round(seconds) : Math.ceil(seconds / 60) * 60);
  const by = keptBy === 'history' ? 'history.retention' : "the log's retention";
  return `It stays usable until ${usableUntil} (${left}), according to ${by}.`;
}

/** The size of the log after the bookmark, or `gone` if the bookmark is no longer reachable. */
function reachText({ bytes, reachable }: BookmarkView): string {
  if (reachable === false) return 'gone';
  return bytes === null ? '?' : bytesText(bytes);
}

function noBookmark(pipeline: string, name: string): CliError {
  return new CliError(
    'CLI_NOTHING_FOUND',
    `Pipeline ${pipeline} has no bookmark named ${name}.`,
    advise`For the names, see ${strandline('bookmark', 'list')}.`,
  );
}
