import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { Operation } from "#base/operation";

/**
 * Who the other end of a connection may be: a node, a tool of an operator, or neither, for a reason
 * that completes "refuses this caller: …".
 */
export type Trust = "node" | "tool" | { readonly refusal: string };

/** Protects connections between nodes, and tells whom to trust. */
export interface LinkSecurity {
  /** What encrypts a new connection to an address; undefined: it stays plain text. */
  protect(address: string): ((socket: Socket) => Promise<Socket>) | undefined;
  /** Whom a connection to this node comes from, as far as its certificate proves it. */
  trust(connection: Duplex | undefined): Trust;
  /** Why the roles of its certificate deny a connection an operation; undefined if they do not. */
  refusalOf(operation: Operation, connection: Duplex | undefined): string | undefined;
}
