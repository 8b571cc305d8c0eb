import type { Effect } from "#core/state-machine/index";
import type { Sealing } from "#security/encryption/index";

/**
 * The same effect with contents that can be read.
 *
 * @returns the error if they cannot: it concerns one caller or handler, and no other effect
 */
export function openEffect(effect: Effect, opener: Sealing["opener"]): Effect | Error {
  try {
    if (effect.kind === "notify") return { ...effect, entry: opener.entry(effect.entry) };
    if (effect.kind === "reply") return { ...effect, reply: opener.reply(effect.reply) };
    return effect;
  } catch (error) {
    return error as Error;
  }
}
