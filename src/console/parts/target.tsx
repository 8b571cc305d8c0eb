import type { ComponentChildren } from "preact";
import { escapeInvisible, shortenCallTarget } from "../model/format.ts";
import { printTarget } from "../model/read-steps.ts";
import { InScope } from "./scope-link.tsx";
import { isNarrow } from "./screen.ts";

interface TargetProps {
  readonly of: {
    readonly service: string;
    readonly key?: string | null | undefined;
    readonly handler: string;
    readonly scope?: string | null | undefined;
    readonly state?: string | null;
  };
  /** The maximum length of the target, in characters. */
  readonly charactersMax?: number;
  /** Renders the key, for example with search matches highlighted. */
  readonly write?: (text: string) => ComponentChildren;
  /** Makes the scope a link to its tenant. The label must then not be inside a link. */
  readonly linksScope?: true;
}

/** The maximum length of a target in the first column of a list, in characters. */
export const TARGET_CHARACTERS = 34;
const TARGET_CHARACTERS_NARROW = 26;

/**
 * Shows the service, key and handler of a call. They are struck through if the run was cancelled or
 * killed.
 */
export function CallTargetLabel({
  of,
  write,
  linksScope,
  charactersMax = isNarrow.value ? TARGET_CHARACTERS_NARROW : TARGET_CHARACTERS,
}: TargetProps) {
  const { service, key, handler } = shortenCallTarget(of, charactersMax);
  const isGone = of.state === "cancelled" || of.state === "killed";
  const isShort = service !== of.service || key !== (of.key ?? null) || handler !== of.handler;
  return (
    <span
      class={`target users ${isGone ? "gone" : ""}`}
      title={
        isShort
          ? escapeInvisible(
              printTarget({ service: of.service, key: of.key ?? null, handler: of.handler }),
            )
          : undefined
      }
    >
      <b>{service}</b>
      {key !== null && (
        <>
          <i>/</i>
          <span class="soft">{write?.(key) ?? key}</span>
        </>
      )}
      <i>/</i>
      {handler}
      {of.scope &&
        (linksScope ? <InScope scope={of.scope} /> : <span class="soft"> in {of.scope}</span>)}
    </span>
  );
}
