/** Handlers that are MCP tools, for the tests of tenants' tokens. */
import * as restate from "@restatedev/restate-sdk";

const input = restate.serde.json.schema<{ n: number }>({ type: "object" });
const tool = (name: string, more = {}) => ({ input, metadata: { "stet.tool": name, ...more } });
const ONCE = { "stet.tool.once": "true" };
const idOf = async (context: restate.Context, _: { n: number }) => context.request().id;

const agent = restate.service({
  name: "Agent",
  handlers: {
    once: restate.createServiceHandler(tool("once", ONCE), idOf),
    unkept: restate.createServiceHandler({ ...tool("unkept"), idempotencyRetention: 0 }, idOf),
    paid: restate.createServiceHandler(
      tool("paid", { ...ONCE, "stet.limit": "paid", "stet.cost": "coins=5" }),
      idOf,
    ),
  },
});

const review = restate.workflow({
  name: "Review",
  handlers: {
    run: restate.handlers.workflow.workflow(
      tool("review"),
      async (context: restate.WorkflowContext, _: { n: number }) =>
        await context.promise("verdict"),
    ),
    decide: restate.handlers.workflow.shared(
      tool("decide"),
      (context: restate.WorkflowSharedContext, verdict: { n: number }) =>
        context.promise("verdict").resolve(verdict),
    ),
  },
});

export const TOOL_SERVICES = [agent, review];
