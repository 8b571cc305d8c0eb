/** The handlers behind the tools that the conformance suite and the clients call. */
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import { z } from "zod";

/** By the name of a client, the invocations that have reached `slow`. */
export const invocations = new Map<string, Set<string>>();
/** The name of a client, for each time that the step of `slow` has run. */
export const effects: string[] = [];

const Slow = z.object({ name: z.string(), seconds: z.number() });

function withoutInput(name: string, handler: () => Promise<string>) {
  const options = { input: restate.serde.empty, metadata: { "stet.tool": name } };
  return restate.createServiceHandler(options, handler);
}

const service = restate.service({
  name: "Tools",
  handlers: {
    // The suite calls the first tool of the list without arguments.
    first: withoutInput("a_first", async () => "first"),
    text: withoutInput(
      "test_simple_text",
      async () => "This is a simple text response for testing.",
    ),
    error: withoutInput("test_error_handling", async () => {
      throw new restate.TerminalError("This tool intentionally returns an error for testing");
    }),
    slow: restate.createServiceHandler(
      {
        description: "Takes its time",
        input: restate.serde.schema(Slow),
        metadata: { "stet.tool": "slow", "stet.tool.once": "true" },
      },
      async (context: restate.Context, { name, seconds }: z.infer<typeof Slow>) => {
        invocations.set(
          name,
          (invocations.get(name) ?? new Set<string>()).add(context.request().id),
        );
        await context.sleep({ seconds });
        await context.run("effect", () => void effects.push(name));
        return `done for ${name}`;
      },
    ),
  },
});

/** Serves the handlers until the process ends, and registers them with a cluster. */
export async function offerTools(adminUrl: string): Promise<void> {
  const server = createServer(restate.createEndpointHandler({ services: [service], logger() {} }));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const uri = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const headers = { "content-type": "application/json" };
  const request = { method: "POST", headers, body: JSON.stringify({ uri }) };
  const response = await fetch(`${adminUrl}/deployments`, request);
  if (!response.ok) throw new Error(`The registration is refused: ${await response.text()}`);
}
