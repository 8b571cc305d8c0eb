import { setTimeout as sleep } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";
import { padWithNoise } from "#fixtures/noise";
import { ownResidentBytes } from "../../../bench/process-usage.ts";
import type { Scenario } from "../scenario.ts";

const MB = 1_000_000;
const MESSAGE_BYTES = 104_000;
const MESSAGES_PER_CALL = 20;
/** Calls of each half, which make 260 MB. The first half fills the write buffers and the heap. */
const CALLS = 125;
const HALF_BYTES = CALLS * MESSAGES_PER_CALL * MESSAGE_BYTES;
const KEYS = Array.from({ length: 12 }, (_, i) => `key-${i}`);
const ANSWER_MS = 4_000;
const ARRIVAL_MS = 300_000;

export const scenario: Scenario = {
  says: "messages for a partition without a leader wait on disk, and all arrive when it has one",
  isComparable: false,
  isQuick: false,
  async run(stage) {
    const nodes = await stage.cluster(3, { DEFAULT_REPLICATION: "1", DEFAULT_NUM_PARTITIONS: "3" });
    const [first, second, third] = nodes;
    if (first === undefined || second === undefined || third === undefined) return;
    const taken = new Set<number>();
    let sent = 0;
    const box = restate.object({
      name: "Box",
      handlers: {
        ping: async () => 1,
        take: async (_: restate.ObjectContext, text: string) => {
          taken.add(Number.parseInt(text, 10));
        },
        spray: async (context: restate.ObjectContext, to: { key: string; from: number }) => {
          for (let i = 0; i < MESSAGES_PER_CALL; i++) {
            context
              .objectSendClient(box, to.key)
              .take(padWithNoise(`${to.from + i} `, MESSAGE_BYTES));
          }
        },
      },
    });
    await stage.register(first, await stage.serve(box));
    const ping = async (key: string) => (await stage.call(first, `Box/${key}/ping`)).status === 200;
    await Promise.all(KEYS.map(ping));
    await third.end("SIGKILL");
    const isLed = await Promise.all(
      KEYS.map((key) => Promise.race([ping(key), sleep(ANSWER_MS, false)])),
    );
    const [sender, key] = [KEYS[isLed.indexOf(true)], KEYS[isLed.indexOf(false)]];

    const memory = () => ownResidentBytes(first.pid) + ownResidentBytes(second.pid);
    const growth: number[] = [];
    for (const half of ["first", "second"]) {
      const before = memory();
      for (let call = 0; call < CALLS; call++, sent += MESSAGES_PER_CALL) {
        const answer = await stage.call(first, `Box/${sender}/spray`, { key, from: sent });
        if (answer.status !== 200) throw new Error(answer.text);
      }
      growth.push(memory() - before);
      stage.note(`growth with the ${half} ${HALF_BYTES / MB} MB`, (growth.at(-1) ?? 0) / MB, "MB");
    }
    stage.check("none has arrived yet", taken.size === 0, taken.size);
    stage.check("memory is level", (growth[1] ?? 0) < HALF_BYTES / 3, growth);

    third.spawn();
    await third.whenReady();
    for (const endMs = Date.now() + ARRIVAL_MS; taken.size < sent && Date.now() < endMs;) {
      await sleep(100);
    }
    stage.check("all arrive", taken.size === sent, taken.size);
  },
};
