/** The wire formats of gRPC: native gRPC over HTTP/2, and gRPC-Web for browsers. */
import type { IngressResponse } from "#platform/listener/server-exchange";
import { frameGrpcMessage, trailersFrame } from "./message-frame.ts";

/** The wire format that a gRPC content type selects. */
export interface GrpcFormat {
  readonly contentType: string;
  /** True for gRPC-Web, which sends the trailers at the end of the body. */
  readonly isWeb: boolean;
  /** The whole body is base64. */
  readonly isText: boolean;
  /** Messages are JSON, and not protobuf. */
  readonly isJson: boolean;
}

const CONTENT_TYPE = /^application\/grpc(-web)?(-text)?(?:\+(proto|json))?(?:;.*)?$/;
const formats = new Map<string, GrpcFormat>();
const FORMATS_MAX = 64;

/** Parses a content type. Returns undefined if it is not a gRPC content type. */
export function grpcFormatOf(contentType: string | undefined): GrpcFormat | undefined {
  if (contentType?.startsWith("application/grpc") !== true) return undefined;
  const known = formats.get(contentType);
  if (known !== undefined) return known;
  const match = CONTENT_TYPE.exec(contentType);
  if (match === null) return undefined;
  const [, web, text, subtype] = match;
  const format = {
    contentType,
    isWeb: web !== undefined,
    isText: text !== undefined,
    isJson: subtype === "json",
  };
  if (formats.size < FORMATS_MAX) formats.set(contentType, format);
  return format;
}

/** The response to a unary call. It has no message if the call failed. */
export interface UnaryResponse {
  /** Names in lower case, alternating with values. */
  readonly headers: readonly string[];
  readonly message: Uint8Array | undefined;
  readonly trailers: readonly string[];
}

export function grpcResponse(format: GrpcFormat, answer: UnaryResponse): IngressResponse {
  const headers = ["content-type", format.contentType, ...answer.headers];
  const body = answer.message === undefined ? new Uint8Array(0) : frameGrpcMessage(answer.message);
  if (!format.isWeb) return { status: 200, headers, body, trailers: answer.trailers };
  const whole = Buffer.concat([body, trailersFrame(answer.trailers)]);
  return { status: 200, headers, body: format.isText ? toBase64Body(whole) : whole };
}

/** Encodes bytes as base64, for gRPC-Web clients that can read only text. */
export function toBase64Body(bytes: Uint8Array): Uint8Array {
  return Buffer.from(Buffer.from(bytes).toString("base64"), "latin1");
}
