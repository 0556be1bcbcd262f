/**
 * What a replay does to the projection of its keys. Three facts decide it: whether the config has `onReplayStart`,
 * whether the range or the type leaves out events, and whether the request is strict. The command `rebuild` is always
 * strict. The command `replay` is strict if the config has a hook and `onPartialReplay: 'refuse'`.
 *
 * | mode             | hook | range   | clears the keys | a doubt about a key's events |
 * | ---------------- | ---- | ------- | --------------- | ---------------------------- |
 * | `resend`         | no   | any     | no              | is reported                  |
 * | `partial clear`  | yes  | partial | yes, and warns  | is reported                  |
 * | `rebuild`        | yes  | whole   | yes             | is reported                  |
 * | `strict resend`  | yes  | partial | no              | counts as a missing event    |
 * | `strict rebuild` | yes  | whole   | yes             | counts as a missing event    |
 *
 * For the command `rebuild`, a handler with `clearsOnRebuild` stands in for the hook: its destination clears each key
 * at the key's first event.
 *
 * `strict resend` runs only with `allowIncomplete`. That option, `fromTable`, `dryRun` and the choice of the handler go
 * with any mode.
 */
export type ReplayMode = 'resend' | 'partial clear' | 'rebuild' | 'strict resend' | 'strict rebuild';

export function modeOf(facts: Readonly<Record<'hasHook' | 'isPartial' | 'isStrict', boolean>>): ReplayMode {
  // The owner may finish a strict replay with a config that has lost its hook since.
  if (facts.isStrict) return facts.hasHook && !facts.isPartial ? 'strict rebuild' : 'strict resend';
  if (!facts.hasHook) return 'resend';
  return facts.isPartial ? 'partial clear' : 'rebuild';
}

/** Whether a replay in this mode calls `onReplayStart`. */
export function clearsKeys(mode: ReplayMode): boolean {
  return mode !== 'resend' && mode !== 'strict resend';
}

/** Whether a replay in this mode clears keys and then gives them their whole sequence. */
export function isRebuild(mode: ReplayMode): boolean {
  return mode === 'rebuild' || mode === 'strict rebuild';
}

/** Whether a replay in this mode stops at a risk of which the other modes only warn. */
export function isStrict(mode: ReplayMode): boolean {
  return mode === 'strict resend' || mode === 'strict rebuild';
}
