import type { ProxyRules } from "#platform/outbound/index";

export interface LinkOptions {
  /** The URL of the local handlers, such as http://localhost:9080. */
  readonly endpoint: string;
  /** The name under which the deployment is registered. */
  readonly name: string;
  readonly secret: string | undefined;
  /** The rules that select a proxy for each node. */
  readonly proxies: ProxyRules;
  /**
   * Called with the address of a node or of the handlers, and with the problem if it is
   * unreachable.
   */
  readonly onChange: (node: string, problem: string | undefined) => void;
  /** Called for a node that is down, or has left the cluster. */
  readonly onLeft: (node: string) => void;
  /** Called with other warnings for the user. The same warning may be repeated often. */
  readonly onWarning: (text: string) => void;
}
