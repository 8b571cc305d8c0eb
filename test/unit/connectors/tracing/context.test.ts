import { expect, test } from "vitest";
import { type InvocationTraceFields, Sampler } from "#connectors/tracing/sampler";
import {
  type AttemptEvent,
  type InvocationId,
  traceContextOf,
  traceHeadersOf,
} from "#core/model/index";
import { adaptEventsToFormat } from "#runtime/partition/leadership/event-format";
import {
  buildLogCommand,
  type CommandBuildContext,
  type LoggedRequest,
} from "#runtime/partition/rpc/build-command";

const PARENT = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
const LONG = `a=${"x".repeat(400)}`;
const IDS = Array.from({ length: 20_000 }, (_, i) => `inv_1${i}` as InvocationId);

test.for([
  ["a state", PARENT, "a=1,b=2", { traceparent: PARENT, tracestate: "a=1,b=2" }],
  [
    "a state that is too long",
    PARENT,
    `${LONG},${LONG}`,
    { traceparent: PARENT, tracestate: LONG },
  ],
  ["a line break in its state", PARENT, `a=1\n${PARENT}`, { traceparent: PARENT }],
  ["a later version", `01${PARENT.slice(2)}`, "", { traceparent: PARENT }],
  ["the forbidden version", `ff${PARENT.slice(2)}`, "a=1", {}],
] as const)("of a context with %s, deployments get what is valid", ([, parent, state, headers]) => {
  const context = traceContextOf(parent, state);

  expect(Object.fromEntries(traceHeadersOf(context ?? ""))).toEqual(headers);
});

test.for([
  [3, undefined, PARENT],
  [4, PARENT, `${PARENT}\na=1`],
] as const)(
  "records of format %i hold only what its builds understand",
  async ([format, ofCall, ofRequest]) => {
    const event = { kind: "command", command: { kind: "call", call: { traceParent: PARENT } } };
    const request = { kind: "append-invocation", request: { traceParent: `${PARENT}\na=1` } };
    const context = { format } as CommandBuildContext;

    const [noted] = adaptEventsToFormat([event as AttemptEvent], format) as readonly unknown[];
    const built = await buildLogCommand(request as LoggedRequest, context);

    expect((noted as typeof event).command.call.traceParent).toBe(ofCall);
    const command =
      typeof built === "function" &&
      built({ requestId: { epoch: 1, sequence: 1 }, deduplicationId: undefined });
    expect(command).toMatchObject({ request: { traceParent: ofRequest } });
  },
);

test("without a context, the calls of schedules are sampled by the ratio, and those of handlers never", () => {
  const sampler = new Sampler({ ratio: 0.01, followsCaller: true });
  const traced = (kind: string) => {
    const origin = { target: {}, createdAtMs: 1, invokedBy: { kind } } as InvocationTraceFields;
    return new Set(IDS.flatMap((id) => sampler.find(id, origin)?.traceId ?? [])).size;
  };

  expect([Math.round(traced("ingress") / 100), traced("service")]).toEqual([2, 0]);
});

test("a sampler that does not follow callers ignores their flag", () => {
  const admits = (ratio: number, flags: string) =>
    new Sampler({ ratio, followsCaller: false }).admits(
      "inv_1" as InvocationId,
      PARENT.slice(0, -2) + flags,
    );

  expect([admits(0, "01"), admits(1, "00")]).toEqual([false, true]);
});
