// A STAND-IN for the shop's own systems, which the agent's tools call inside their steps.
import { setTimeout as sleep } from "node:timers/promises";
import { TerminalError } from "stet-library";

export const shop = {
  async find(_tenant: string, order: number, signal: AbortSignal): Promise<string> {
    await sleep(1_000, undefined, { signal });
    if (order > 99) throw new TerminalError(`There is no order ${order}.`);
    return `Order ${order} is on its way.`;
  },

  async refund(tenant: string, order: number): Promise<void> {
    console.log(`Refunding order ${order} of ${tenant}`);
  },
};
