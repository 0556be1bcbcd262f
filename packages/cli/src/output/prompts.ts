import type * as Prompts from '@clack/prompts';

/** The library is loaded at the first question. At Ctrl-D it would stop reading, and neither answer nor show the cursor again. */
export async function loadPrompts(): Promise<typeof Prompts> {
  const prompts = await import('@clack/prompts');
  prompts.updateSettings({ aliases: { '\u0004': 'cancel' } });
  return prompts;
}
