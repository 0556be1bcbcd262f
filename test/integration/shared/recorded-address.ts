import type { DeadLetterStore } from 'strandline';
import { EnvironmentRecords } from '../../../packages/delivery/src/environment/record.js';

/**
 * Adds the address of a URL to the record of a pipeline that has run, and closes the store. Its next start there is then like one after
 * a failover behind the same address, and reaches the source's checks of the log. `verify --repair --failover` would repair the gaps
 * that those checks must find.
 */
export async function recordAddress(store: DeadLetterStore, pipeline: string, url: string): Promise<void> {
  const [records, { host }] = [new EnvironmentRecords(store), new URL(url)];
  try {
    if (!records.canStore) return;
    const { record } = await records.read(pipeline, () => Promise.reject(new Error('It has no record.')));
    if (record?.addresses?.includes(host) === false)
      await records.write(pipeline, { ...record, addresses: [...record.addresses, host] });
  } finally {
    await store.close();
  }
}
