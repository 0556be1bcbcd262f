/** The statements of a script that Strandline prints. A semicolon in a DO block does not end one. */
export function statementsOf(script?: string | null): string[] {
  return (script?.match(/(?:\$\$.*?\$\$|[^;])+/gs) ?? []).map((text) => text.trim()).filter(Boolean);
}
