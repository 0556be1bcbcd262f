/** What a user of a YAML config can do nothing with: a call, an arrow, a hook or a request for a function. */
export const CODE =
  /\w\(\{|\) =>|\benv\(|onReplayStart|definePipeline|config\.ts|\b(?:a|the) (?:\w+ )?function\b/;
