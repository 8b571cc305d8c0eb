import type { ProxyRules } from "#platform/outbound/index";

export interface LinkOptions {
  /** Where the handlers are, such as http://localhost:9080. */
  readonly endpoint: string;
  /** Under which the deployment is registered. */
  readonly name: string;
  readonly secret: string | undefined;
  /** Which nodes are reached through a proxy. */
  readonly proxies: ProxyRules;
  /** Hears of nodes, and of the handlers, that are reached or not, by their addresses. */
  readonly onChange: (node: string, problem: string | undefined) => void;
  /** Hears of nodes that the cluster has no more, or that are down. */
  readonly onLeft: (node: string) => void;
  /** Hears what else people should know; the same may come again and again. */
  readonly onWarning: (text: string) => void;
}
