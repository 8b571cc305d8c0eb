/** An agent's turn. Only Stet can run it, and it has a deployment of its own. */
import { Deployment } from "./helpers.ts";
import type { Workload } from "./workloads.ts";

const TENANTS = 50;
const CHATS = 5_000;
const DEPLOYMENT_PORT_OFFSET = 7;

export const AGENT: Workload = {
  name: "agent",
  title: "an agent's turn",
  isSlow: true,
  requests: () => ({
    kind: "spread",
    paths: Array.from({ length: CHATS }, (_, chat) => {
      return `/restate/scope/tenant-${chat % TENANTS}/call/BenchChat/${chat}/turn`;
    }),
  }),
};

export function startAgent(portBase: number): Promise<Deployment> {
  return Deployment.start("agent", portBase + DEPLOYMENT_PORT_OFFSET);
}

/** Registers the agent together with the rules that it declares. `admin` is `host:port`. */
export async function registerAgent(admin: string, { port }: Deployment): Promise<void> {
  const answer = await fetch(`http://${admin}/deployments`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ uri: `http://127.0.0.1:${port}`, apply_rules: true }),
  });
  if (!answer.ok) throw new Error(`Stet refused the agent: ${await answer.text()}`);
}
