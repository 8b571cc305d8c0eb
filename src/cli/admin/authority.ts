/** `stet access authority`: renews the cluster's own certificate authority without downtime. */
import type { Command } from "commander";
import { urlPath } from "#base/url-path";
import { type AuthorityRenewalStatus, describePendingNodes } from "#security/ca/renewal-status";
import {
  type CommandRun,
  commandGroup,
  mutatingCommand,
  watchableCommand,
  withAction,
  withRequestTimeout,
} from "../command.ts";
import { OperatorError } from "../operator/operator-error.ts";

const AUTHORITY = "/stet/access/authority";
/**
 * A long request timeout, since the node contacts all other nodes twice, and waits for slow nodes.
 */
const TIMEOUT = "60s";

const STEPS = {
  renew: {
    description: "begin a renewal: nodes trust a new authority beside the present one",
    plan: "The nodes will trust a new authority as well. Clients and tools keep working",
    prompt: "Create the next authority?",
  },
  switch: {
    description: "let the new authority issue certificates, first those of all nodes",
    plan:
      "The nodes will get certificates of the new authority. Clients that lack the new ca.crt " +
      "cannot connect from then on, and unused join tokens stop working",
    prompt: "Do all clients have the new ca.crt?",
  },
  retire: {
    description: "end a renewal: nodes stop trusting the old authority",
    plan: "The nodes will refuse all certificates of the old authority, and its key is deleted",
    prompt: "Do all tools have new certificates?",
  },
} as const;

export function certAuthorityCommands(): Command {
  return commandGroup("authority", "renew the authority of the cluster, without downtime", [
    statusCommand(),
    stepCommand("renew"),
    stepCommand("switch"),
    stepCommand("retire").option("--force", "even if tools still use old certificates"),
  ]);
}

function statusCommand(): Command {
  const command = watchableCommand("status", "show the authority, and how far its renewal is");
  return withAction(withRequestTimeout(command, TIMEOUT), async (run) => {
    const status = await run.client.call<AuthorityRenewalStatus>(AUTHORITY);
    run.report(status, () => render(run, status));
    if (status.step !== "none") run.note(whatIsNext(status));
  });
}

function stepCommand(step: keyof typeof STEPS): Command {
  const { description, plan, prompt } = STEPS[step];
  const command = withRequestTimeout(mutatingCommand(step, description), TIMEOUT);
  return withAction<{ readonly force?: true }>(command, async (run) => {
    if (!(await run.agreeTo({ step }, () => plan, prompt))) return 0;
    const request = { method: "POST", body: { force: run.options.force } } as const;
    const status = await run.client.call<AuthorityRenewalStatus>(
      AUTHORITY + urlPath`/${step}`,
      request,
    );
    const pending = describePendingNodes(status);
    if (pending !== "") {
      run.show(render(run, status));
      throw new OperatorError("RENEWAL_PENDING", `Not all nodes have taken this step: ${pending}`);
    }
    run.report(status, () => render(run, status));
    run.note(whatIsNext(status));
    return 0;
  });
}

function render(
  run: CommandRun,
  { authorities, nodes, tools_to_replace: tools }: AuthorityRenewalStatus,
): string {
  const authorityRows = authorities.map(({ name, expires_at: end }, index) => [
    name,
    index === 0 ? "issues" : "is trusted",
    run.times.at(end),
  ]);
  const nodeRows = nodes.map(({ name, pending = "up to date" }) => [name, pending]);
  return [
    run.table(["AUTHORITY", "USE", "EXPIRES"], authorityRows),
    run.table(["NODE", "STATE"], nodeRows),
    ...(tools.length === 0 ? [] : [`Tools with old certificates: ${tools.join(", ")}`]),
  ].join("\n\n");
}

function whatIsNext({ step, ca }: AuthorityRenewalStatus): string {
  switch (step) {
    case "trusting":
      return (
        `Give ${ca} to all clients and tools that use TLS: it has both authorities. Keep a new ` +
        'copy of ca.key. Then run "stet access authority switch"'
      );
    case "switching":
      return (
        'Create the certificates of tools again with "stet access certificate". Then run "stet ' +
        'access authority retire"'
      );
    case "none":
      return `The old authority is retired. Give ${ca} to the clients again, so they drop it too`;
  }
}
