import { expect, test } from "vitest";
import { loadConfiguration } from "#platform/config/index";

const MIB = 2 ** 20;

test.each([
  [24_576, {}, 1, 1_536],
  [2_048, {}, 1, 1_536],
  [1_024, {}, 1 / 4, 384],
  [512, {}, 1 / 16, 96],
  [256, {}, 1 / 16, 96],
  [512, { STET_WORKER__INVOKER__MEMORY_LIMIT: "200 MiB" }, 1 / 16, 200],
  // The nodes of a machine divide the invoker's memory later.
  [4_096, { STET_WORKER__THREADS: "4" }, 1 / 4, 1_536],
])(
  "with %i MiB and %j, bounds shrink to %d and the invoker gets %i MiB",
  (memory, environment, scale, invoker) => {
    const sources = { environment, hostName: "box", memoryBytes: memory * MIB, readFile: () => "" };

    const { configuration } = loadConfiguration(sources);

    expect(configuration.worker.memoryScale).toBe(scale);
    expect(configuration.invoker.memoryBytesMax).toBe(invoker * MIB);
  },
);
