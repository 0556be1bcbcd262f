/** `strandline/admin`: the console, the API, metrics and health of pipelines that a program of one's own runs. */
import './bundle-require.js';

export {
  mountAdmin,
  startAdmin,
  type Admin,
  type AdminSettings,
  type MountedAdmin,
  type MountSettings,
} from '@strandline/cli/admin';
