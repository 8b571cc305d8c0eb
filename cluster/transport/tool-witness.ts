import type { Duplex } from "node:stream";
import type { Operation } from "#base/operation";
import type { ToolMembers } from "./tool-request.ts";

/** What a tool asks for: a `stet` command, or another program that speaks the protocol. */
export interface ToolCall {
  readonly operation: Operation;
  /** Over which it came; undefined in a network without sockets. */
  readonly connection: Duplex | undefined;
}

/** Follows what tools ask a node for, so that it can be recorded. */
export interface ToolWitness {
  /** Has a call carried out that is allowed. */
  carryOut(
    call: ToolCall & { readonly request: ToolMembers },
    run: () => Promise<Uint8Array>,
  ): Promise<Uint8Array>;
  /** Told of callers that were refused because of what they are. */
  refused(call: ToolCall): void;
}
