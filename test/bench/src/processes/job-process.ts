import { FaultError } from '../readers/check.js';
import type { Order, Report } from './jobs.js';

/** The entry of each measuring process: one order in, one result out. */
function tell(report: Report): Promise<void> {
  return new Promise((resolve, reject) => {
    process.send?.(report, (error: Error | null) => {
      if (error === null) resolve();
      else reject(error);
    });
  });
}

const ready = (): void => void tell({ kind: 'ready' });

/** A process loads only its own job, because the others would cost it time and memory. */
async function carryOut(order: Order): Promise<unknown> {
  switch (order.job) {
    case 'part':
      return (await import('../benchmarks/measure-part.js')).measurePart(order.settings);
    case 'realWork':
      return (await import('../real-work/run-lane.js')).runLane(order.settings);
    case 'ormInbox':
      return (await import('../orm-inbox/workloads.js')).runEntry(order.settings);
    case 'barePublisher':
      return (await import('../real-work/bare-publisher.js')).publishBare(order.settings);
    case 'noOp':
      return (await import('../readers/no-op.js')).readWithNoOp(order.settings, ready);
    case 'noting':
      return (await import('../readers/noting.js')).readNoting(order.settings, ready);
    case 'writer':
      return (await import('../writer/paced-writer.js')).writePaced(order.settings);
    case 'waitClient':
      return (await import('../projections/wait-client.js')).waitOverHttp(order.settings, ready);
    case 'wholeReplay':
      return (await import('../projections/key-replay.js')).replayAll(order.settings);
    case 'keyReplay':
      return (await import('../projections/key-replay.js')).replayKeys(order.settings, ready);
    case 'tenants':
      return (await import('../groups/tenant-pipeline.js')).readTenants(order.settings, ready);
  }
}

/** With the stack, unless the message says enough. */
function errorText(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  if (error instanceof FaultError) return error.message;
  // If a clean-up fails too, `await using` hides the first error in this property.
  if ('suppressed' in error) return errorText(error.suppressed);
  return error.stack ?? error.message;
}

// The parent is gone: nobody waits for a result.
process.on('disconnect', () => process.exit(1));

const order = await new Promise<Order>((resolve) => process.once('message', resolve));
try {
  await tell({ kind: 'result', result: await carryOut(order) });
} catch (error) {
  await tell({ kind: 'failed', message: errorText(error) });
}
process.exit(0);
