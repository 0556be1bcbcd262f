import { definePipeline, inbox } from 'strandline';
import { commonOptions, pool } from './src/options.js';
import { updateSummary } from './src/update-summary.js';

export default definePipeline({ ...commonOptions(), name: 'orders', handle: inbox(pool, updateSummary) });
