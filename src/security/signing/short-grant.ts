/**
 * The compact encoding of a signed link's grant (its permission), for third-party services that
 * keep only 255 characters of a URL.
 */
import {
  bool,
  bytes,
  type Codec,
  decode,
  encode,
  field,
  message,
  optional,
  string,
  stringEnum,
  uint,
} from "#base/wire-codec";
import { type InvocationId, invocationIdFromBytes, invocationIdToBytes } from "#core/model/index";
import { DEFAULT_LINK_VALUES, type LinkGrant, type ShortLinkTarget } from "./grant.ts";

type ShortGrant = LinkGrant & { readonly target: ShortLinkTarget };
type Fields = Omit<LinkGrant, "kind" | "target"> & ShortLinkTarget;

const idCodec: Codec<InvocationId> = {
  wireType: bytes.wireType,
  write: (writer, id) => bytes.write(writer, invocationIdToBytes(id)),
  read: (reader) => invocationIdFromBytes(bytes.read(reader)),
};

/** Links last up to a year, so field numbers and the order of enum values must never change. */
const fieldsCodec = message<Fields>({
  invocationId: field(1, idCodec),
  signal: optional(2, uint),
  promise: optional(3, string),
  isWorkflow: optional(4, bool),
  action: field(5, stringEnum("resolve", "reject", "result")),
  madeAtMs: field(6, uint),
  expiresAtMs: field(7, uint),
  within: optional(8, string),
  fixed: optional(9, string),
  body: optional(10, stringEnum("json", "bytes")),
  bytesMax: optional(11, uint),
  title: optional(12, string),
  button: optional(13, string),
});

/**
 * Encodes a grant in the short form. The first byte is the tag of field 1, so it never equals the
 * `{` of a JSON grant.
 */
export function encodeShortGrant({ target, fixed, ...grant }: ShortGrant): Uint8Array {
  const own = fixed === DEFAULT_LINK_VALUES[grant.action] ? undefined : fixed;
  return encode(fieldsCodec, { ...grant, ...target, fixed: own });
}

export function decodeShortGrant(encoded: Uint8Array): ShortGrant {
  const { invocationId, signal, promise, isWorkflow, ...rest } = decode(fieldsCodec, encoded);
  const fixed =
    rest.fixed ?? (rest.body === undefined ? DEFAULT_LINK_VALUES[rest.action] : undefined);
  return { kind: "link", ...rest, fixed, target: { invocationId, signal, promise, isWorkflow } };
}
