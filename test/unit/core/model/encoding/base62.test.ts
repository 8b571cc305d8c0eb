import * as fc from "fast-check";
import { expect, test } from "vitest";
import { decodeBase62, encodeBase62 } from "#core/model/encoding/base62";

const ALPHABET = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";

test.for([
  [8, 11],
  [16, 22],
] as const)("%i bytes are the %i digits that BigInt gives", async ([byteCount, width]) => {
  const limit = 256n ** BigInt(byteCount);
  const agrees = (value: bigint) => {
    const digit = (_: unknown, i: number) => ALPHABET[Number((value / 62n ** BigInt(i)) % 62n)];
    const text = Array.from({ length: width }, digit).reverse().join("");
    const target = Buffer.alloc(byteCount, 0xaa);

    expect(decodeBase62(text, 0, { target, offset: 0, byteCount })).toBe(value < limit);
    if (value >= limit) return;
    expect(encodeBase62(target, 0, byteCount)).toBe(text);
    expect(BigInt(`0x${target.reverse().toString("hex")}`)).toBe(value);
  };

  for (let power = 1n; power <= limit; power *= 2n) [power - 1n, power].forEach(agrees);
  await fc.assert(fc.property(fc.bigInt(0n, 62n ** BigInt(width) - 1n), agrees), { seed: 62 });
});
