/** It is apart from the loader, which most commands need not load. */
export function isYamlFile(file: string): boolean {
  return /\.ya?ml$/i.test(file);
}
