import { addPipeline, deploy, upgradeStrandline } from './deploys.js';
import { free, hold, park, rebuild } from './keys.js';
import { addPreview, dropPreview, resetPreview } from './previews.js';
import type { Step } from './step.js';

export const STEPS: readonly Step[] = [
  deploy,
  addPipeline,
  upgradeStrandline,
  addPreview,
  dropPreview,
  resetPreview,
  hold,
  park,
  free,
  rebuild,
];
