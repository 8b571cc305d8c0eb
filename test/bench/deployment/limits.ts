// The handlers of `--limits` with the official SDK, as a process: `node limits.ts PORT`.
// Each exists twice: `Free…` has no limit, and `Limited…` counts against the limit `bench`.
import type { Context, ObjectContext, Serde } from "@restatedev/restate-sdk";
import { object, serde, service } from "@restatedev/restate-sdk";
import { serveSdk } from "./serve-sdk.ts";
import { COUNT_KEY, LIMIT } from "./services.ts";

const json = serde.json as Serde<unknown>;
const limits = { service: "stet.limits", inputSerde: json, outputSerde: json };

const plain = (_context: Context) => Promise.resolve("done");
const step = (context: Context) => context.run("step", () => "step");

async function add(context: ObjectContext): Promise<number> {
  const count = ((await context.get<number>(COUNT_KEY)) ?? 0) + 1;
  context.set(COUNT_KEY, count);
  return count;
}

async function stepWithPermit(context: Context): Promise<string> {
  const parameter = { limit: LIMIT };
  const permit = await context.genericCall({ ...limits, method: "acquire", parameter });
  const result = await step(context);
  context.genericSend({ ...limits, method: "release", parameter: { permit } });
  return result;
}

const metadata = { "stet.limit": LIMIT };

serveSdk([
  service({ name: "Free", handlers: { plain } }),
  service({ name: "Limited", handlers: { plain }, metadata }),
  object({ name: "FreeCounter", handlers: { add } }),
  object({ name: "LimitedCounter", handlers: { add }, metadata }),
  service({ name: "FreeStep", handlers: { step } }),
  service({ name: "LimitedStep", handlers: { step: stepWithPermit } }),
]);
