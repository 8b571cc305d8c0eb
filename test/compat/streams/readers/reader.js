// Follows a stream with the JavaScript client, and prints a line for each batch.
import { stream } from "@durable-streams/client";

const [url, live, offset] = process.argv.slice(2);
const response = await stream({ url, offset, live, json: true });
response.subscribeJson(({ items, offset }) => {
  console.log(JSON.stringify({ messages: items, offset }));
});
