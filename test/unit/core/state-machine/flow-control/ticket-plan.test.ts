import { expect, test } from "vitest";
import { eventTargetOf } from "#core/model/index";
import { permitsToPayAgain, planTickets } from "#core/state-machine/flow-control/ticket-plan";
import { tokens } from "#fixtures/limit-events";
import { target } from "#fixtures/partition-commands";
import { type CallRows, ID, oneCall, permit } from "./one-call.ts";

function ticketOf(rows: CallRows, collector = {}, path = "m") {
  const { turn, status, claims } = oneCall({
    ...rows,
    claims: { owesStart: true, ...rows.claims },
  });
  const asking = { id: ID, metadata: status.metadata, isFirst: false, isRetry: true, ...collector };
  return planTickets(turn.state, asking, claims(), [path])[0]?.ticket;
}

test.each([
  ["a retry", true, {}, {}],
  ["a first start", undefined, {}, { isFirst: true }],
  ["a resumed call", undefined, {}, { isRetry: false }],
  ["a start that is paid for", undefined, { claims: { owesStart: false } }, {}],
  ["a cancelled call", undefined, { isCancelled: true }, {}],
  ["a retry in format 6", undefined, { isFormat6: true }, {}],
  ["a record", undefined, { metadata: { invokedBy: { kind: "subscription" } } }, {}],
  ["an event", undefined, { metadata: { target: eventTargetOf("hooks", "k") } }, {}],
])("a budget may refuse %s as a retry: %s", (_, isRetry, rows, collector) => {
  expect(ticketOf(rows, collector)).toMatchObject({ isRetry });
});

test.each([
  ["m", false, "acme"],
  ["n", false, undefined],
  ["m", true, undefined],
])(
  "a ticket names its scope only to a limit that tells tenants apart (%#)",
  (path, isFormat6, scope) => {
    expect(
      ticketOf({ isFormat6, metadata: { target: target({ scope: "acme" }) } }, {}, path),
    ).toMatchObject({ scope });
  },
);

test.each([
  [{}, { calls: 1, tokens: 5 }],
  [{ refusal: {} }, { calls: 1 }],
  [{ owesStart: false }, {}],
])("a call with the claims %j pays %j", (claims, charge) => {
  const ticket = ticketOf({ claims, metadata: { flow: { cost: tokens(5) } } });

  expect(ticket?.charge).toEqual(Object.entries(charge));
});

test.each<[CallRows, string]>([
  [{}, "plain step clean-up"],
  [{ isCancelled: true, isFormat6: true }, "plain step clean-up"],
  [{ isCancelled: true }, "plain clean-up"],
  [{ isCancelled: true, claims: { refusal: {} } }, "clean-up"],
  [{ claims: { refusedPermits: { names: ["plain"] } } }, "step clean-up"],
])("a retry with %j pays for the permits %s", (rows, names) => {
  const permits = [
    permit("plain"),
    permit("pending", { completionId: 1 }),
    permit("step", { freesOnBackOff: true }),
    permit("clean-up", { freesOnBackOff: true, calleeId: ID }),
  ];
  const { turn, claims } = oneCall({ ...rows, claims: { permits, ...rows.claims } });

  expect(
    permitsToPayAgain(turn.state, ID, claims())
      .map(({ name }) => name)
      .join(" "),
  ).toBe(names);
});
