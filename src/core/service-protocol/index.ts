/**
 * The wire protocol of handlers: framing, versions, messages and discovery manifests.
 *
 * The code is pure: bytes in, values out. It opens no connections, and is independent of what the
 * server does with a command. Callers must treat `WireFormatError` as a violation by the peer.
 */

export type { AttachTarget, CallRequest, WireCommand } from "./command-codec.ts";
export { COMMAND_READERS, decodeCommand } from "./command-codec.ts";
export type { ErrorMessage } from "./control-codec.ts";
export {
  decodeAwaitingOn,
  decodeErrorMessage,
  decodeRunProposal,
  decodeSuspension,
  encodeCommandAck,
  encodeRunAck,
} from "./control-codec.ts";
export { CONTROL_TYPES, controlTypeName, REQUIRES_ACK } from "./control-type.ts";
export { DISCOVERY_ACCEPT, DISCOVERY_PATH, isManifestType, parseManifest } from "./discovery.ts";
export type { Frame, OversizeFrame } from "./frame-codec.ts";
export { encodeFrame, encodeFrames, encodeSplitFrame, FrameDecoder } from "./frame-codec.ts";
export type { ProtocolVersion } from "./protocol-version.ts";
export {
  ATTEMPT_HEADER,
  ATTEMPT_START_HEADER,
  ATTEMPT_STATE_HEADER,
  chooseProtocolVersion,
  FAILED_ATTEMPTS_HEADER,
  HEARTBEAT_HEADER,
  INGRESS_URL_HEADER,
  invocationContentType,
  isSupportedVersion,
  KEEP_ALIVE_HEADER,
  KEEP_ALIVE_TYPE,
  LOST_ATTEMPTS_HEADER,
  PROTOCOL_VERSION_MAX,
  REFUSED_PERMITS_HEADER,
  WORKER_HEADER,
} from "./protocol-version.ts";
export type { StartMessage } from "./start-codec.ts";
export { encodeStartFrame } from "./start-codec.ts";
