/** Names and offsets of streams. `state-machine/streams/` keeps the streams themselves. */

import { isSafePathSegment, joinPathSegments } from "#base/url-path";
import { utf8Length } from "#base/utf8";
import { sha256 } from "../encoding/sha256.ts";
import type { InvocationId } from "../ids/id-types.ts";
import { mintInvocationId } from "../ids/invocation-id-derivation.ts";
import { findScopeNameProblem } from "../ids/scope-name.ts";
import { STREAMS_SERVICE } from "../services/built-in-services.ts";

const NAME_BYTES_MAX = 512;

export interface StreamAddress {
  readonly scope: string | undefined;
  readonly name: string;
}

/** A position between two appends. */
export interface StreamOffset {
  /** The number of appends before this offset. */
  readonly position: number;
  /**
   * A hash that tells apart two offsets with the same position, if they come from different
   * histories of the stream.
   */
  readonly hash: number;
}

export const FIRST_OFFSET: StreamOffset = { position: 0, hash: 0 };

/** Parses `name` or `@scope/name`. Returns an error message if the text is invalid. */
export function parseStreamAddress(text: string): StreamAddress | string {
  const [, scope, name = text] = /^@([^/]*)\/?(.*)$/s.exec(text) ?? [];
  const address = { scope, name };
  return findStreamAddressProblem(address) ?? address;
}

/** Returns an error message if the address is invalid. The message does not quote the address. */
export function findStreamAddressProblem({ scope, name }: StreamAddress): string | undefined {
  const ofScope = scope === undefined ? undefined : findScopeNameProblem(scope);
  if (ofScope !== undefined) return `the scope of the stream is wrong: ${ofScope}`;
  if (name === "") return "the name of the stream is missing";
  if (utf8Length(name) > NAME_BYTES_MAX) {
    return `the name of a stream can have at most ${NAME_BYTES_MAX} bytes`;
  }
  // A leading `@` marks a scope, so a name without a scope must not begin with it.
  if (scope === undefined && name.startsWith("@")) {
    return 'without a scope, the name of a stream cannot begin with "@"';
  }
  if (/[\p{Cc}\p{Cs}]/u.test(name)) return "the name of a stream cannot have control characters";
  // Browsers and proxies would normalise a URL path with an empty, `.` or `..` segment.
  if (!name.split("/").every(isSafePathSegment)) {
    return 'no part of the name of a stream can be empty, "." or ".."';
  }
  return undefined;
}

export function formatStreamAddress({ scope, name }: StreamAddress): string {
  return scope === undefined ? name : `@${scope}/${name}`;
}

/** Returns the URL path at which the ingress serves a stream. */
export function streamPathOf({ scope, name }: StreamAddress): string {
  const encoded = joinPathSegments(name.split("/"));
  return `/${STREAMS_SERVICE}/${formatStreamAddress({ scope, name: encoded })}`;
}

const encoder = new TextEncoder();

/**
 * Derives the id of a stream, which also selects its partition. A stream with a scope is in the
 * scope's partition. Any other is placed like a virtual object whose key is the stream's name.
 */
export function streamIdOf(address: StreamAddress): InvocationId {
  const target = {
    serviceType: "virtual-object",
    handlerType: "exclusive",
    service: STREAMS_SERVICE,
    handler: "",
    key: address.name,
    scope: address.scope,
  } as const;
  const digest = sha256(encoder.encode(`stream,${formatStreamAddress(address)}`));
  return mintInvocationId(target, 0, digest);
}

/** Formats an offset so that the offsets of one stream sort correctly as strings. */
export function formatOffset({ position, hash }: StreamOffset): string {
  return `${sixteenDigits(position)}_${sixteenDigits(hash)}`;
}

/** Formats a number in two halves, since V8 is slow to format one of more than 31 bits. */
function sixteenDigits(value: number): string {
  const low = value % 1e8;
  const high = (value - low) / 1e8;
  return `${high | 0}`.padStart(8, "0") + `${low | 0}`.padStart(8, "0");
}

export function parseOffset(text: string): StreamOffset | undefined {
  if (!/^\d{16}_\d{16}$/.test(text)) return undefined;
  const [position, hash] = [Number(text.slice(0, 16)), Number(text.slice(17))];
  const isExact = Number.isSafeInteger(position) && Number.isSafeInteger(hash);
  return isExact ? { position, hash } : undefined;
}
