import type { Duplex } from "node:stream";
import type { Operation } from "#base/operation";
import type { ToolRequestFields } from "./tool-request.ts";

/**
 * A call from a tool, which is a `stet` command or another program that speaks the node protocol.
 */
export interface ToolCall {
  readonly operation: Operation;
  /** The call's socket, or `undefined` in a network without sockets. */
  readonly connection: Duplex | undefined;
}

/** Observes the calls that tools make to a node, so that the audit log can record them. */
export interface ToolCallAuditor {
  /** Runs a permitted call through `run`, and records it. */
  carryOut(
    call: ToolCall & { readonly request: ToolRequestFields },
    run: () => Promise<Uint8Array>,
  ): Promise<Uint8Array>;
  /** Called when a caller is refused because of its identity or role. */
  refused(call: ToolCall): void;
}
