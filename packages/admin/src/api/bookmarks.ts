import { advise, strandline, type Bookmark } from '@strandline/core';
import { AdminError } from '../errors.js';
import { addChange, addRead, positionText, z, type Api, type ApiDependencies } from './route-helpers.js';
import { bookmarkSchema } from './schemas.js';

const tag = 'bookmarks';
const name = z.string().min(1).max(100);

export function addBookmarks(api: Api, deps: ApiDependencies): void {
  addRead(api, deps, {
    path: '/bookmarks',
    tag,
    summary: 'List bookmarks',
    response: z.object({ bookmarks: z.array(bookmarkSchema) }),
    description: 'Bookmarks, sorted by name',
    run: async ({ bookmarks }) => ({
      bookmarks: (await bookmarks.list()).map((one) => ({
        ...viewOf(one),
        bytes: one.bytes,
        reachable: one.reachable,
      })),
    }),
  });
  addChange(api, deps, {
    path: '/bookmarks',
    tag,
    summary: 'Create a bookmark at a position or at the end of the log',
    action: 'bookmark.create',
    body: { name, position: positionText.optional() },
    response: bookmarkSchema.omit({ bytes: true, reachable: true }),
    description: 'The bookmark',
    run: async ({ bookmarks }, input) =>
      viewOf(
        await bookmarks.create(
          input.name,
          input.position === undefined ? 'now' : { position: input.position },
        ),
      ),
  });
  addChange(api, deps, {
    path: '/bookmarks/delete',
    tag,
    summary: 'Delete a bookmark',
    action: 'bookmark.delete',
    body: { name },
    response: z.object({ deleted: z.boolean() }),
    description: 'The bookmark was deleted',
    run: async ({ bookmarks }, input) => {
      if (await bookmarks.delete(input.name)) return { deleted: true };
      throw new AdminError(
        'ADMIN_NOT_FOUND',
        'No bookmark has that name.',
        advise`For the names, see ${strandline('bookmark', 'list')}.`,
      );
    },
  });
}

function viewOf({ name, position, committedAt, createdAt }: Bookmark) {
  return { name, position, committedAt, createdAt };
}
