import { StrandlineError } from '@strandline/core';
import { readTextFile } from '@strandline/core/files';
import { variableWith } from '@strandline/core/remedy';
import { internalsOf, isGuarded, type Pipeline } from '@strandline/pipeline';
import { parseEnvFile } from '../../config/dotenv.js';
import { addressesOf, databaseIn } from '../../config/env-files/addresses.js';
import { isFile } from '../../config/find-config.js';

/**
 * Exported variables take precedence over `--dotenv`. If staging's WEBHOOK_URL is still exported, a rebuild with the file of development
 * would clear a key in staging, and fill it with development's events. Other commands only warn. Throws `PIPELINE_CONFIG`.
 */
export function refuseOverriddenFile(pipeline: Pipeline, file: string | undefined): void {
  const options = internalsOf(pipeline)?.options;
  // A pipe cannot be read a second time.
  if (file === undefined || !isFile(file) || options === undefined || !isGuarded(options)) return;
  const used = addressesOf(process.env);
  const saved = addressesOf(Object.fromEntries(parseEnvFile(readTextFile(file)).variables));
  const names = [...saved].flatMap(([name, own]) => {
    const value = used.get(name) ?? own;
    // Another login to the same database is no other environment.
    const isSame = (databaseIn(value) ?? value) === (databaseIn(own) ?? own);
    return !isSame && variableWith((read) => read === value) === name ? [name] : [];
  });
  if (names.length === 0) return;
  throw new StrandlineError(
    'PIPELINE_CONFIG',
    `${file} contradicts the exported ${names.join(', ')}, so the rebuild could clear the data of another environment. Nothing was changed.`,
    `Run \`unset ${names.join(' ')}\`, also for any secret that you exported with it, and repeat the command. To use the exported values, export all of the config's variables, and leave out --dotenv.`,
  );
}
