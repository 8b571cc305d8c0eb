/** Creates ids of traces and spans. Derived ids are the same on every node, and need no storage. */
import type { Random } from "#base/random";

const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));

/** Returns a 32-bit hash of a text: FNV-1a, with a final mixing step for an even distribution. */
export function hashText(text: string, seed = 0): number {
  let hash = 0x811c9dc5 ^ mix(seed);
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  return mix(hash);
}

function mix(value: number): number {
  let hash = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}

function hexOf(word: number): string {
  const high = `${HEX[word >>> 24]}${HEX[(word >>> 16) & 255]}`;
  return `${high}${HEX[(word >>> 8) & 255]}${HEX[word & 255]}`;
}

/**
 * Derives a span id from a name and a number, such as an invocation id and a time. The id is never
 * zero.
 */
export function deriveSpanId(name: string, number: number): string {
  return hexOf(hashText(name, number) || 1) + hexOf(hashText(name, ~number));
}

export function deriveTraceId(name: string, number: number): string {
  return deriveSpanId(name, number ^ 0x55555555) + deriveSpanId(name, number ^ 0x33333333);
}

export function randomSpanId(random: Random): string {
  return hexOf(random.nextBelow(2 ** 32) || 1) + hexOf(random.nextBelow(2 ** 32));
}

export function randomTraceId(random: Random): string {
  return randomSpanId(random) + randomSpanId(random);
}
