import { totalsPipeline } from './src/pipeline.js';

// Only a command that calls the handler boots the application.
export default totalsPipeline(async () => {
  const { NestFactory } = await import('@nestjs/core');
  const { AppModule } = await import('./src/app.module.js');
  const { Totals } = await import('./src/totals.js');
  const app = await NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false });
  return { ...app.get(Totals).handlers(), close: () => app.close() };
});
