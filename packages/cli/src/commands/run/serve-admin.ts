import type { Logger } from '@strandline/core';
import { stderrQueue } from '@strandline/delivery/stderr';
import { env } from '@strandline/pipeline';
import { startAdmin, type Admin, type AdminSettings } from '../../admin/start-admin.js';

/**
 * Starts the admin server of `run`. If no token is set, it uses the generated one, provided that a terminal can show it. A pipe or
 * a file is a log, which more people read than may discard events.
 */
export async function serveAdmin(
  settings: AdminSettings & { readonly log: Logger },
  generatedToken: string,
): Promise<Admin> {
  const terminal = env('STRANDLINE_ADMIN_TOKEN', '') === '' ? findTerminal() : null;
  const admin = await startAdmin(terminal === null ? settings : { ...settings, token: generatedToken });
  settings.log.info(
    { url: admin.url, console: admin.hasConsole },
    admin.hasConsole
      ? 'serving the console, API, metrics and health checks'
      : 'serving metrics and health checks; set STRANDLINE_ADMIN_TOKEN to enable the console and API',
  );
  terminal?.write(
    `\nConsole: ${admin.url}/#/?token=${generatedToken}\n` +
      'This token is valid until the command ends. To choose your own, set STRANDLINE_ADMIN_TOKEN.\n\n',
  );
  return admin;
}

function findTerminal(): { write(text: string): unknown } | null {
  if (process.stderr.isTTY) return stderrQueue();
  return process.stdout.isTTY ? process.stdout : null;
}
