import { expect, test } from "vitest";
import { engineBytesWithin, processBytesMax } from "#api/introspection/process/memory-bounds";

const MIB = 1024 * 1024;

test.each([
  [undefined, 1_024, 1_024, 1_472],
  [2_048, 1_024, 1_024, 1_472],
  [1_024, 1_024, 256, 704],
  [512, 1_024, 128, 384],
  [1_024, 64, 64, 512],
  [8_192, 6_144, 6_144, 6_592],
  [8_192, 8_192, 7_168, 7_616],
])(
  "with a limit of %s MiB and %i configured, the engine gets %i and the process %i",
  (limit, configured, engine, whole) => {
    const limitBytes = limit && limit * MIB;

    const engineBytes = Math.min(configured * MIB, engineBytesWithin(limitBytes));

    const bounds = [engineBytes, processBytesMax(engineBytes, limitBytes)];
    expect(bounds).toEqual([engine * MIB, whole * MIB]);
  },
);
