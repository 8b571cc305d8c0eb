/** Asks a node at its usual ports for what it loads on demand; fails if something is missing. */
import process from "node:process";

const STATEMENT = "SELECT i.id FROM sys_invocation i JOIN sys_invocation_status s ON i.id = s.id";
const QUESTIONS: readonly (readonly [url: string, init: RequestInit])[] = [
  ["http://127.0.0.1:5122/metrics", {}],
  ["http://127.0.0.1:9070/ui/", {}],
  [
    "http://127.0.0.1:9070/query",
    {
      method: "POST",
      headers: { "content-type": "application/json", accept: "application/json" },
      body: JSON.stringify({ query: STATEMENT }),
    },
  ],
];

for (const [url, init] of QUESTIONS) {
  const response = await fetch(url, init);
  const text = await response.text();
  if (response.ok && text !== "") continue;
  process.stderr.write(`${url} answers ${response.status}: ${text}\n`);
  process.exitCode = 1;
}
