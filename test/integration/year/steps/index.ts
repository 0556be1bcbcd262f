import { copyWhileStopped, copyWithOwnRedis, physicalCopy, restoreToStaging } from './copies.js';
import { addPipeline, deploy, upgradeStrandline } from './deploys.js';
import { free, hold, park, rebuild } from './keys.js';
import { changePassword, flushRedis, loseLog, replaceRedis } from './losses.js';
import { renamePipeline, wrongInboxUrl } from './mistakes.js';
import { move, renameDatabase, swapNames } from './moves.js';
import { emptyContainer, failOver, recreateContainer, upgradePostgres } from './new-servers.js';
import { addPreview, dropPreview, resetPreview } from './previews.js';
import type { Step } from './step.js';

export const STEPS: readonly Step[] = [
  deploy,
  addPipeline,
  upgradeStrandline,
  addPreview,
  dropPreview,
  resetPreview,
  restoreToStaging,
  physicalCopy,
  copyWhileStopped,
  copyWithOwnRedis,
  renamePipeline,
  wrongInboxUrl,
  swapNames,
  renameDatabase,
  move,
  upgradePostgres,
  recreateContainer,
  emptyContainer,
  failOver,
  flushRedis,
  replaceRedis,
  loseLog,
  changePassword,
  hold,
  park,
  free,
  rebuild,
];
