/** The handlers that every way in calls, with their rules and their contract. */
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { create, toBinary } from "@bufbuild/protobuf";
import { FieldDescriptorProto_Type, FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import * as restate from "@restatedev/restate-sdk";
import type { NodeProcess } from "#fixtures/node-process";
import { askAdmin } from "../../compat/kafka/admin-calls.ts";

export const HANDLERS = ["spend", "slow", "edit", "only", "numbered", "scoped"] as const;

/** A call of the service `Ways`. Its user begins with the name of its way in. */
export interface Sent {
  readonly handler: (typeof HANDLERS)[number];
  readonly input: { readonly user_id: string; readonly amount: number };
  readonly scope?: string;
}

const METADATA: Readonly<Record<Sent["handler"], Record<string, string>>> = {
  spend: { "stet.limit": "budget/{$.user_id}", "stet.cost": "tokens={$.amount}" },
  slow: { "stet.limit": "slow/{$.user_id}" },
  edit: { "stet.debounce": "quiet=300ms", "stet.group": "{$.user_id}" },
  only: { "stet.singleton": "refuse", "stet.group": "{$.user_id}" },
  numbered: {
    "stet.singleton": "refuse",
    "stet.group": "{$.user_id}/{$.amount}",
    "stet.cost": "tokens={$.amount}",
    "stet.tool": "numbered",
  },
  scoped: {},
};

const HELD: readonly Sent["handler"][] = ["slow", "only", "numbered"];

type Input = Partial<Sent["input"]> & { userId?: string };
/** A tool needs a schema of its input. */
const toolInput = restate.serde.json.schema({ type: "object" }) as restate.Serde<Input>;
const inputSerde = restate.serde.json as restate.Serde<unknown>;

export type Ways = Awaited<ReturnType<typeof serveWays>>;

/** Registers the handlers. Those in `HELD` end when the test releases their user. */
export async function serveWays(node: NodeProcess) {
  const runs = new Map<string, number[]>();
  const gates = new Map<string, PromiseWithResolvers<void>>();
  const gateOf = (user: string) => {
    if (!gates.has(user)) gates.set(user, Promise.withResolvers());
    return gates.get(user) as PromiseWithResolvers<void>;
  };
  const handlerOf = (name: Sent["handler"]) =>
    restate.handlers.handler(
      { metadata: { ...METADATA[name], "library.order": "2" }, input: toolInput },
      async (context: restate.Context, input: Input) => {
        if (context.request().headers.get("stet-library-order") !== "2")
          throw new restate.TerminalError("This way in has lost the order of the journal");
        const user = `${input.user_id ?? input.userId}`;
        await context.run(async () => {
          runs.set(user, [...(runs.get(user) ?? []), Number(input.amount)]);
          if (HELD.includes(name)) await gateOf(user).promise;
        });
      },
    );
  const send = async (context: restate.Context, calls: readonly (Sent & { key?: string })[]) => {
    const ids = [];
    for (const { handler: method, input: parameter, scope, key: idempotencyKey } of calls) {
      const call = {
        service: "Ways",
        method,
        parameter,
        ...(idempotencyKey && { idempotencyKey }),
        ...(scope && { scope }),
      };
      ids.push(await context.genericSend({ ...call, inputSerde }).invocationId);
    }
    return ids;
  };
  const handlers = Object.fromEntries(HANDLERS.map((name) => [name, handlerOf(name)]));
  const services = [
    restate.service({ name: "Ways", handlers }),
    restate.service({ name: "Relay", handlers: { send } }),
  ];
  const server = createServer(restate.createEndpointHandler({ services, logger: () => {} }));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const uri = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  await askAdmin(node.admin, "POST /deployments", { uri });
  const setRule = (pattern: string, limits: object) =>
    askAdmin(node.admin, "PUT /stet/rules", [{ pattern, limits }]);
  await setRule("budget/*", { budgets: ["1000tokens/1mo"], when_spent: "refuse" });
  await setRule("slow/*", { concurrency: 1, max_wait: "100ms" });
  const headers = { "content-type": "application/octet-stream" };
  const contract = { method: "PUT", headers, body: describeContract() };
  const { status } = await fetch(`${node.admin}/stet/contracts/Ways`, contract);
  if (status !== 200) throw new Error(`The contract is answered with ${status}`);
  return {
    setRule,
    /** The amounts with which handlers have run for a user, in that order. */
    runsOf: (user: string): readonly number[] => runs.get(user) ?? [],
    release: (user: string) => gateOf(user).resolve(),
    close: () => void server.close(),
  };
}

/** Each method takes `message Input { string user_id = 1; int32 amount = 2; }`. */
function describeContract(): Uint8Array {
  const { STRING, INT32 } = FieldDescriptorProto_Type;
  const field = [
    { name: "user_id", number: 1, type: STRING },
    { name: "amount", number: 2, type: INT32 },
  ];
  const types = { inputType: ".acme.Input", outputType: ".acme.Nothing" };
  const file = {
    ...{ name: "ways.proto", package: "acme", syntax: "proto3" },
    messageType: [{ name: "Input", field }, { name: "Nothing" }],
    service: [{ name: "Typed", method: HANDLERS.map((name) => ({ name, ...types })) }],
  };
  return toBinary(FileDescriptorSetSchema, create(FileDescriptorSetSchema, { file: [file] }));
}
