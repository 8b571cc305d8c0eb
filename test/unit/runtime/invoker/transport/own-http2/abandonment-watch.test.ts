import { expect, test } from "vitest";
import { HTTP2_ERROR } from "#http2/protocol";
import { AbandonmentWatch } from "#runtime/invoker/transport/own-http2/abandonment-watch";
import type { KeepAlive } from "#runtime/invoker/transport/own-http2/keep-alive";
import type { ResponseHead } from "#runtime/invoker/transport/own-http2/response-head";
import { RequestLimit } from "#runtime/invoker/transport/request-limit";

test.each([
  [["NO_ERROR", "PROTOCOL_ERROR"], "CONNECTION_LOST", 3],
  [["NO_ERROR", "CANCEL"], undefined, Infinity],
  [["PROTOCOL_ERROR"], undefined, Infinity],
] as const)(
  "after three answers, GOAWAYs with %j mean %s and a limit of %d",
  (codes, code, max) => {
    const limit = new RequestLimit();
    const watch = new AbandonmentWatch(limit, {} as KeepAlive);
    for (const status of [199, 200, 200, 500])
      watch.onHead({ status, headers: new Map() } as unknown as ResponseHead);

    const errors = codes.map((name) => watch.onGoaway(HTTP2_ERROR[name], 5));
    watch.stop();

    expect([errors.at(-1)?.code, limit.requestsMax]).toEqual([code, max]);
  },
);
