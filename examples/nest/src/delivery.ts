import { Injectable, Logger, type OnApplicationBootstrap, type OnModuleDestroy } from '@nestjs/common';
import { mountAdmin } from 'strandline/admin';
import { totalsPipeline } from './pipeline';
import { Totals } from './totals';

@Injectable()
export class Delivery implements OnApplicationBootstrap, OnModuleDestroy {
  constructor(private readonly totals: Totals) {}

  readonly pipeline = totalsPipeline(() => this.totals.handlers());
  readonly admin = mountAdmin({ pipelines: [this.pipeline] });

  async onApplicationBootstrap(): Promise<void> {
    await this.pipeline.start();
    this.pipeline.finished.catch((error: unknown) => {
      new Logger('Delivery').fatal(error);
      process.exit(1);
    });
  }

  async onModuleDestroy(): Promise<void> {
    await this.pipeline.stop();
    (await this.admin).stop();
  }
}
