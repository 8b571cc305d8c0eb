/** The columns of the table: which server, how calls go in, and how attempts reach handlers. */

import type { TargetKind } from "./target.ts";

/** How clients call handlers. */
export type CallWay = "http" | "grpc-by-name" | "grpc-methods";

/** How the server reaches deployments. */
export type ServeWay = "http2" | "http1" | "grpc" | "dial-in" | "lambda";

/** One column. */
export interface Way {
  /** Its name in the table, and on the command line. */
  readonly name: string;
  readonly target: TargetKind;
  readonly calls: CallWay;
  readonly serves: ServeWay;
  readonly description: string;
}

const USUAL = { target: "stet", calls: "http", serves: "http2" } as const;

/** All columns, in the order of the table. */
export const WAYS: readonly Way[] = [
  { ...USUAL, name: "oracle", target: "oracle", description: "the original: HTTP in, HTTP/2 out" },
  { ...USUAL, name: "stet", description: "Stet in the same way" },
  {
    ...USUAL,
    name: "call",
    calls: "grpc-by-name",
    description: "calls over gRPC that name the handler: stet.ingress.v1.Ingress",
  },
  {
    ...USUAL,
    name: "method",
    calls: "grpc-methods",
    description: "calls over gRPC, each handler a method",
  },
  { ...USUAL, name: "http1", serves: "http1", description: "deployments over HTTP/1.1" },
  { ...USUAL, name: "grpc", serves: "grpc", description: "deployments over gRPC" },
  { ...USUAL, name: "dial-in", serves: "dial-in", description: "deployments that dial in" },
  { ...USUAL, name: "lambda", serves: "lambda", description: "deployments on a mock of Lambda" },
];

/** A check speaks of something that its way does not have; it is not run there. */
export class NotThisWay extends Error {
  override readonly name = "NotThisWay";
}
