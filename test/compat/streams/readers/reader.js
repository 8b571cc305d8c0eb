// Follows a stream with the JavaScript client, and prints a line for each batch or lost connection.
import { setTimeout as sleep } from "node:timers/promises";
import { stream } from "@durable-streams/client";

let [url, live, offset] = process.argv.slice(2);
for (;;) {
  try {
    const response = await stream({ url, offset, live, json: true });
    await new Promise((resolve, reject) => {
      response.closed.catch(reject);
      response.subscribeJson((batch) => {
        offset = batch.offset;
        console.log(JSON.stringify({ messages: batch.items, offset }));
        if (batch.streamClosed) resolve();
      });
    });
    break;
  } catch (error) {
    console.log(JSON.stringify({ error: error.message }));
    await sleep(200);
  }
}
