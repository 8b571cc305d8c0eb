/**
 * The V8 flags of a node and its query process. They are set after the start, since V8 rejects
 * cached code that was compiled under other flags. That includes the code cache of Node's own
 * modules, which every start would then compile again.
 */
import { getHeapStatistics, setFlagsFromString } from "node:v8";

const IDLE_COMPACTION = "--compaction-max-evacuated-bytes-mb-for-reduce-memory";

const FLAGS: readonly (readonly [usual: string, tuned: string])[] = [
  // Inline more: a call passes through hundreds of small functions, and this saves up to 10 % of
  // its cost.
  ["--max-inlined-bytecode-size=460", "--max-inlined-bytecode-size=920"],
  ["--max-inlined-bytecode-size-cumulative=920", "--max-inlined-bytecode-size-cumulative=1840"],
  // Let the heap double between full collections. By default, V8 collects a small heap every 15 MB,
  // and lets a large heap grow fourfold.
  ["--heap-growing-percent=0", "--heap-growing-percent=100"],
  // Collect the young generation on one thread. Few objects survive, so more threads would mostly
  // wait for each other.
  ["--parallel-scavenge", "--no-parallel-scavenge"],
  // Disable pretenuring. After one burst of load, V8 would treat the objects of all later calls as
  // long-lived.
  ["--allocation-site-pretenuring", "--no-allocation-site-pretenuring"],
  // Move few objects when V8 takes the node for idle, since calls may still arrive. With full
  // caches, such a collection would hold them up for 100 to 200 ms.
  [`${IDLE_COMPACTION}=12`, `${IDLE_COMPACTION}=1`],
];

const BUFFERS_IN_HEAP = "external-memory-accounted-in-global-limit";
/** This is a quarter of the memory of the smallest node whose bounds are not scaled down. */
const BUFFER_BYTES_MAX = 512 * 1024 * 1024;
let areBuffersInHeap = false;

/**
 * Chooses when V8 collects buffers. A node calls this every second.
 *
 * By default, every 64 MB of new buffers start a full collection, which with large payloads takes
 * 40 % of the CPU time. As a part of the heap, they may double between two collections instead. A
 * node affords that only while its buffers take little of its memory.
 */
export function tuneBufferCollection(memoryScale: number): void {
  countBuffersInHeap(getHeapStatistics().external_memory < BUFFER_BYTES_MAX * memoryScale);
}

function countBuffersInHeap(isCounted: boolean): void {
  if (isCounted === areBuffersInHeap) return;
  areBuffersInHeap = isCounted;
  setFlagsFromString(`--${isCounted ? "" : "no-"}${BUFFERS_IN_HEAP}`);
}

/** V8 starts a full collection when the heap has used this percentage of its room to grow. */
const EARLY_TRIGGER = "--incremental-marking-soft-trigger=10";
const USUAL_TRIGGER = "--incremental-marking-soft-trigger=0";
let hasCollected = true;
/** Only a full collection runs this callback. */
const collections = new FinalizationRegistry<undefined>(() => {
  hasCollected = true;
  setFlagsFromString(USUAL_TRIGGER);
});

/**
 * Brings the next full collection forward if there was none since the last call.
 *
 * Under a light load, the heap takes a quarter of an hour to double, and the C allocator never
 * returns what its dead buffers took. A busy node collects often anyway, and an idle one has too
 * little garbage, so neither is affected.
 */
export function hastenLateCollection(): void {
  if (hasCollected) collections.register({}, undefined);
  else setFlagsFromString(EARLY_TRIGGER);
  hasCollected = false;
}

/** Sets the tuned flags. Call this once the process has loaded the code that it needs. */
export function tuneV8(): void {
  for (const [, tuned] of FLAGS) setFlagsFromString(tuned);
}

/**
 * Runs `act` under V8's default flags, then restores the tuned flags. Use it only after `tuneV8`.
 */
export function withDefaultV8Flags(act: () => void): void {
  const wereCounted = areBuffersInHeap;
  countBuffersInHeap(false);
  setFlagsFromString(USUAL_TRIGGER);
  for (const [usual] of FLAGS) setFlagsFromString(usual);
  try {
    act();
  } finally {
    tuneV8();
    countBuffersInHeap(wereCounted);
  }
}
