/** Builds what a single module of the invoker takes, for tests that run it without the others. */
import type { InvocationId, LimitGrant } from "#core/model/index";
import { ActiveInvocation } from "#runtime/invoker/active-invocation";
import { Deadlines } from "#runtime/invoker/deadlines";
import { stub } from "../../stub.ts";
import { virtualTime } from "../../virtual-time.ts";
import { DEPLOYMENT, SERVICE } from "./fake-node.ts";

/** A part of a type, at every depth. */
export type Some<T> = T extends string | ((...args: never[]) => unknown)
  ? T
  : { [Key in keyof T]?: Some<T[Key]> | undefined };

export const ID = "inv_a" as InvocationId;
export const OTHER_ID = "inv_b" as InvocationId;
export const GRANT: LimitGrant = {
  index: 5,
  atMs: 0,
  askNumber: undefined,
  owesReport: false,
  backOffOn: [],
};

/** Returns an invocation of `SERVICE` in partition 0, which has last run on `DEPLOYMENT`. */
export function activeWith(fields: Some<ActiveInvocation> = {}): ActiveInvocation {
  const handover = { invocationId: ID, token: 1, target: SERVICE };
  const active = new ActiveInvocation(stub({}), stub({ partitionId: 0 }), handover);
  Object.assign(active, { lastDeploymentId: DEPLOYMENT }, fields);
  return active;
}

/** Returns the virtual time as the invoker's modules take it, with their `Deadlines`. */
export function fakeTime() {
  const time = virtualTime({ nowMs: NOW_MS, monotonicMs: MONOTONIC_MS });
  return {
    clock: time,
    scheduler: time,
    deadlines: new Deadlines(time, time),
    pass: time.passSync,
    /** Lets time pass in steps, between which promises settle. */
    async passSlowly(durationMs: number, stepMs = durationMs) {
      await new Promise(setImmediate);
      for (let leftMs = durationMs; leftMs > 0; leftMs -= stepMs) {
        time.passSync(stepMs);
        await new Promise(setImmediate);
      }
    },
    elapsedMs: () => time.nowMs() - NOW_MS,
  };
}

export const NOW_MS = 1_100_000;
export const MONOTONIC_MS = 100_000;
