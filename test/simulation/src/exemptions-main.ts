import { EXEMPTIONS, isExemption } from './exemptions.js';
import { simulations } from './simulations.js';

/** Plays the schedule that each exemption names, with and without the exemption. Prints both figures as JSON. */
const played: Record<string, unknown> = {};
for (const name of Object.keys(EXEMPTIONS).filter(isExemption)) {
  const [kind, schedule] = EXEMPTIONS[name].neededBy;
  const simulation = await simulations[kind]();
  played[name] = {
    granted: await simulation.playSchedule(schedule),
    withdrawn: await simulation.playSchedule(schedule, { without: name }),
  };
}
process.stdout.write(JSON.stringify(played));
