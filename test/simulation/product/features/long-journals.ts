/** Replays in pieces, under a memory limit that makes them wait for each other. */
import type { SimAttempt } from "../../nodes/sim-attempt.ts";
import type { Feature } from "../feature.ts";

/** With pieces this small, the calls of all other features are replayed in pieces too. */
const PIECE_BYTES = 100;
/** Long journals get a quarter of this, which is less than the diaries need together. */
const MEMORY_BYTES = 32 * 1024;
const DIARIES = ["first", "second", "third"];
const PAGES = 12;
const PAGE_BYTES = 1_000;
const PAGES_PER_PAUSE = 2;
/** The diaries are written for as long as faults strike. */
const PAUSE_MS = 600;

export const LONG_JOURNALS: Feature = {
  name: "long journals",
  oneIn: 6,
  needs: ["faults"],
  prepare: (plan) => plan.addHandler("Diaries", "write"),
  configure({ options: { settings } }) {
    const invoker = { ...settings?.invoker, memoryBytesMax: MEMORY_BYTES };
    return { settings: { ...settings, invoker, journalPieceBytes: PIECE_BYTES } };
  },
  handlers: () => ({ "Diaries/write": write }),
  async traffic(run) {
    await Promise.all(
      DIARIES.map(async (name) => {
        const request = { json: name, headers: { "idempotency-key": name } };
        const { status, text } = await run.ask("ingress", "POST /Diaries/write", request);
        if (text !== `${PAGES}`) throw new Error(`The ${name} diary ends with ${status} ${text}`);
      }),
    );
  },
};

/**
 * Records numbered pages, and often suspends in between. `SimAttempt` compares each replayed step
 * with the one that the handler takes, and the ledger compares each replay with the earlier ones.
 * So a piece that is lost, doubled or out of order fails the run.
 */
async function write(attempt: SimAttempt, name: unknown): Promise<number> {
  for (let page = 0; page < PAGES; page++) {
    const title = `page ${page} of the ${name} diary`;
    const wanted = title.padEnd(PAGE_BYTES, ".");
    const text = await attempt.run(title, () => wanted);
    if (text !== wanted) throw new Error(`The ${title} is replayed as ${text}`);
    if (page % PAGES_PER_PAUSE === 0) await attempt.value(await attempt.sleep(PAUSE_MS));
  }
  return PAGES;
}
