/** Records calls on a test server, and replays them against other code. */

import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import type { ReplayReport } from "#core/api-types/replay-check";
import { perFile } from "#fixtures/per-file";
import type { TestServer } from "#libraries/testing/index";
import {
  type QueryRows,
  type ReplayRequest,
  ReplayTarget,
  replayCalls,
} from "#runtime/replay-check/index";

type Services = Parameters<typeof restate.createEndpointHandler>[0]["services"];

/** Functions of steps that ran; none may while a call is replayed. */
export const ran = perFile<string[]>([]);

/** A step that notes when its function runs. */
export function step<T>(context: restate.Context, name: string, result: T | Promise<T>) {
  return context.run(name, async () => {
    ran.push(name);
    return await result;
  });
}

export function rowsOf(server: TestServer): QueryRows {
  return async <T>(query: string) => {
    const response = await fetch(`${server.adminAPIBaseUrl()}/query`, {
      method: "POST",
      headers: { "content-type": "application/json", accept: "application/json" },
      body: JSON.stringify({ query }),
    });
    if (!response.ok) throw new Error(await response.text());
    return ((await response.json()) as { readonly rows: readonly T[] }).rows;
  };
}

/** Serves services over HTTP/2 while something is done with them. */
export async function serve<T>(services: Services, use: (uri: string) => Promise<T>): Promise<T> {
  const handler = restate.createEndpointHandler({ services, logger: () => undefined });
  const endpoint = createServer(handler).listen(0, "127.0.0.1");
  await once(endpoint, "listening");
  try {
    return await use(`http://127.0.0.1:${(endpoint.address() as AddressInfo).port}`);
  } finally {
    endpoint.close();
  }
}

/** Replays what a server has recorded of some services against their new code. */
export function replayWith(
  server: TestServer,
  services: Services,
  ask = rowsOf(server),
  choice: Partial<ReplayRequest> = {},
): Promise<ReplayReport> {
  return serve(services, async (uri) => {
    const target = await ReplayTarget.open(uri, false);
    ran.length = 0;
    try {
      const report = await replayCalls({ ask, target, count: 100, withCompleted: true, ...choice });
      if (ran.length > 0) throw new Error(`The replay has run steps: ${ran.join(", ")}`);
      return report;
    } finally {
      await target.close();
    }
  });
}

export function problemsOf({ handlers }: ReplayReport): readonly string[] {
  return handlers.flatMap(({ problems }) => problems.map(({ problem }) => problem));
}
