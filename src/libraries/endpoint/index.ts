/** `stet/endpoint`: the library with which a service serves its handlers over gRPC. */

export type { FetchHandler, ServedEndpoint, ServeOptions } from "./serve-grpc.ts";
export { serveGrpc } from "./serve-grpc.ts";
