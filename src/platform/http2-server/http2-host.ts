import type { ByteBudget } from "#async/byte-budget";
import type { BodyLimits } from "#platform/listener/body-collector";
import type { DateHeader } from "#platform/listener/date-header";
import type { Http2Connection } from "./http2-connection.ts";
import type { Http2Exchange } from "./http2-exchange.ts";
import type { Http2Timeouts } from "./http2-timeouts.ts";
import type { ResponseHeaderEncoder } from "./response-fields.ts";

/** The server shares these budgets, limits and callbacks with all its connections. */
export interface Http2Host {
  readonly onExchange: (exchange: Http2Exchange) => void;
  readonly bodies: BodyLimits;
  readonly answers: ByteBudget;
  readonly fields: ResponseHeaderEncoder;
  readonly date: DateHeader;
  readonly concurrentStreamsMax: number;
  readonly waits: Http2Timeouts;
  readonly nowMs: () => number;
  readonly onClosed: (connection: Http2Connection) => void;
}
