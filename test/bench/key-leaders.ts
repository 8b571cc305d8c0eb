/** Finds the leader of each counter in the same way as `clusterFetch` of `stet/client`. */
import { NodePicker } from "#libraries/client/node-picker";
import { partitionKeyOfRequest } from "#libraries/client/request-partition-key";
import { SERVICES } from "./deployment/services.ts";
import { COUNTER_KEYS } from "./load/jobs.ts";

const LEADERS_HEADER = "stet-leaders";

/** Returns, for each key, the index of the port whose node leads it. */
export async function findKeyLeaders(ports: readonly number[]): Promise<readonly number[]> {
  const picker = new NodePicker(ports.map((port) => `http://127.0.0.1:${port}`));
  for (const address of picker.addresses) {
    const answer = await fetch(`${address.url}/${SERVICES.counter}/0/get`, {
      method: "POST",
      headers: { "content-type": "application/json", [LEADERS_HEADER]: "?1" },
      body: "null",
    });
    const [text, leaders] = [await answer.text(), answer.headers.get(LEADERS_HEADER)];
    if (leaders === null) throw new Error(`${address.url} names no leaders: ${text}`);
    picker.learn(address, leaders);
  }
  const headers = new Headers();
  return Array.from({ length: COUNTER_KEYS }, (_, key) => {
    const partitionKey = partitionKeyOfRequest(`/${SERVICES.counter}/${key}/add`, headers);
    return picker.addresses.indexOf(picker.pick(partitionKey, [], 0));
  });
}
