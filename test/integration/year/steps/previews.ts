import { runSql } from '@strandline/test-kit';
import { migrate } from '../team/application.js';
import type { Team } from '../team/team.js';
import { combinations, namesOf, type Step } from './step.js';

const previewsOf = (team: Team): string[] => namesOf(team.environments.filter(({ isPreview }) => isPreview));

/**
 * A preview on staging's server. It may have the name of one that was dropped. With `seeded`, rows precede the set-up, and must
 * be skipped.
 */
export const addPreview: Step = {
  name: 'add-preview',
  weight: 2,
  choices: (team) => (namesOf(team.environments).includes('preview') ? [] : [['empty'], ['seeded']]),
  async run(team, how) {
    const preview = await team.create('preview', team.environment('staging').host, 'pr_17');
    if (how === 'seeded') await preview.application.write();
    await team.setUp(preview);
    await preview.application.write();
  },
};

/** With `destroy`, as docs/guides/environments.md says. Without, its offset stays, and on MySQL its SQL store. */
export const dropPreview: Step = {
  name: 'drop-preview',
  weight: 2,
  choices: (team) => combinations(previewsOf(team), ['destroy', 'carelessly']),
  async run(team, name, how) {
    const preview = team.environment(name);
    const { host, database, dotenv } = preview;
    await preview.stop();
    for (const pipeline of how === 'destroy' ? team.repository.pipelines : []) {
      const line = `strandline destroy --yes --pipeline ${pipeline} --dotenv ${dotenv}`;
      await team.operator.run(preview, `STRANDLINE_DATABASE_URL="$ADMIN_URL" ${line}`, true);
    }
    await team.remove(preview);
    await host.dropDatabase(database);
    if (how === 'destroy' && team.kind !== 'postgres') await host.dropDatabase(`strandline_${database}`);
  },
};

/** A migration tool drops the preview's database or tables, and seeds it. The team then deploys, or only starts the process. */
export const resetPreview: Step = {
  name: 'reset-preview',
  weight: 3,
  choices: (team) => combinations(previewsOf(team), ['database', 'tables'], ['setup', 'start']),
  async run(team, name, what, next) {
    const preview = team.environment(name);
    const { host, database, application } = preview;
    await preview.stop();
    await application.pause();
    if (what === 'tables') await runSql(host.adminUrl(database), 'drop table outbox_events, effects');
    else await host.dropDatabase(database).then(() => host.createDatabase(database));
    await migrate(team.kind, host.appUrl(database));
    await preview.beginAnew('recreated');
    await application.write();
    application.resume();
    if (next === 'setup') await team.setUp(preview);
  },
};
