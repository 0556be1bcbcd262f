import { NestFactory } from '@nestjs/core';
import { env } from 'strandline';
import { AppModule } from './app.module';
import { Delivery } from './delivery';

async function main(): Promise<void> {
  const app = await NestFactory.create(AppModule);
  app.enableShutdownHooks();
  app.use((await app.get(Delivery).admin).handle);
  await app.listen(env('PORT', '3000'), env('HOST', '127.0.0.1'));
}

void main();
