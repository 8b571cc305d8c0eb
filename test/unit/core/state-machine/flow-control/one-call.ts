// The rows of one running call, set directly, for the rules that read and change only those.

import { CANCEL_SIGNAL, type InvokedStatus } from "#core/model/index";
import { claimsOf } from "#core/state-machine/flow-control/claims";
import type { HeldTicket, Permit } from "#core/state-machine/flow-control/tickets";
import { type LimitRule, signalKey } from "#core/state-machine/index";
import type { Turn } from "#core/state-machine/turn";
import { tokens } from "#fixtures/limit-events";
import { limitRule, WAIT_RULE } from "#fixtures/limit-partitions";
import { local, target } from "#fixtures/partition-commands";
import { stub } from "../../../stub.ts";

export const ID = local("a");
export const NOW_MS = 1_000_000;
export const OF_LIBRARY = { libraryOrder: "2" };

export interface CallRows {
  readonly claims?: object;
  readonly status?: object;
  readonly metadata?: object;
  /** By default, the limit `m` backs off on a 429. */
  readonly rule?: LimitRule;
  readonly isFormat6?: boolean;
  readonly isCancelled?: boolean;
}

export function held(number: number, purpose: string, more = {}, path = "m") {
  return stub<HeldTicket>({
    ticket: { number, path, charge: tokens(10) },
    purpose,
    state: "started",
    ...more,
  });
}

export const permit = (name: string, more = {}) =>
  stub<Permit>({ name, path: "m", cost: tokens(10), ...more });

/** Returns a reservation whose time of grant is ten times its ticket's number. */
export function reserved(number: number, permit?: string) {
  return {
    number,
    permit,
    path: "m",
    grantedMs: 10 * number,
    reserved: [
      ["calls", 1],
      ["tokens", 10],
    ],
  };
}

function tableOf<Row>(...rows: [string, Row][]) {
  const map = new Map(rows);
  return Object.assign(map, { put: map.set, expect: () => undefined });
}

export function oneCall({ rule = limitRule("m", { backOffOn: ["429"] }), ...rows }: CallRows = {}) {
  const rules = [rule, { ...WAIT_RULE, isolatesFailures: !rows.isFormat6 }];
  const metadata = {
    hasClaims: true,
    target: target(),
    invokedBy: { kind: "ingress" },
    ...rows.metadata,
  };
  const status = stub<InvokedStatus>({
    kind: "invoked",
    metadata,
    journal: { commandCount: 2 },
    ...rows.status,
  });
  const claims = { tickets: [], permits: [], reservations: [], used: [], ...rows.claims };
  const notifications = new Set(rows.isCancelled ? [signalKey(CANCEL_SIGNAL)] : []);
  const turn = stub<Turn>({
    state: {
      rules: () => rules,
      isLocal: () => true,
      invocations: tableOf([ID, status]),
      schedules: tableOf(),
      limits: { claims: tableOf([ID, claims]), meters: tableOf() },
      journals: { index: () => ({ notifications }) },
      timers: { add: () => undefined, remove: () => undefined },
    },
    nowMs: NOW_MS,
    logIndex: 50,
    effects: [],
    loopback: [],
  });
  return {
    turn,
    status,
    claims: () => claimsOf(turn.state, ID),
    reports: () => turn.loopback.filter((message) => message.kind === "report-ticket"),
  };
}
