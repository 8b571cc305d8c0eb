import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { Operation } from "#base/operation";

/**
 * The result of checking a caller's certificate: the caller is a node, is an operator's tool, or is
 * refused. A refusal's text completes the message "Node … refuses this caller: ".
 */
export type ConnectionTrust = "node" | "tool" | { readonly refusal: string };

/** Encrypts connections between nodes, and authenticates and authorizes callers. */
export interface LinkSecurity {
  /**
   * Returns the function that encrypts a new connection to an address, or `undefined` for
   * plaintext.
   */
  protect(address: string): ((socket: Socket) => Promise<Socket>) | undefined;
  /** Classifies the caller of an incoming connection by its certificate. */
  trust(connection: Duplex | undefined): ConnectionTrust;
  /**
   * Returns the reason why the roles in a connection's certificate deny an operation, or
   * `undefined` if they allow it.
   */
  refusalOf(operation: Operation, connection: Duplex | undefined): string | undefined;
}
