import { expect, test } from "vitest";
import { readStackTrace } from "#console/model/stack-trace";

test("a JavaScript stack gives the user's frames, and each cause once", () => {
  const stack = `TypeError: fetch failed
Caused by: Error: connect ECONNREFUSED
    at node:internal/deps/undici/undici:15482:13
    at Array.map (<anonymous>)
    at Object.<anonymous> (/usr/src/app/jobs.js:7:3)
    at async Promise.all (index 0)
    at async run (/usr/src/app/node_modules/stet-library/index.js:1:1)
Caused by: Error: connect ECONNREFUSED
    at TCPConnectWrap.afterConnect [as oncomplete] (node:net:1637:16)`;

  expect(readStackTrace(stack)).toEqual([
    {
      title: "TypeError: fetch failed",
      ownFrames: ["at Object.<anonymous> (/usr/src/app/jobs.js:7:3)"],
    },
    { title: "Error: connect ECONNREFUSED", ownFrames: [] },
  ]);
});

test.each([
  "The above exception was the direct cause of the following exception:",
  "During handling of the above exception, another exception occurred:",
])("a Python traceback with %j begins at the user's innermost frame", (link) => {
  const stack = `Traceback (most recent call last):
  File "/app/mail.py", line 3, in deliver
    os.environ["SMTP"]
  File "<frozen os>", line 679, in __getitem__
KeyError: 'SMTP'

${link}

Traceback (most recent call last):
  File "/app/.venv/lib/python3.11/site-packages/restate/server_context.py", line 9, in run
  File "/usr/lib/python3.11/concurrent/futures/thread.py", line 58, in run
  File "/app/jobs.py", line 12, in receipt
    deliver()
  File "/app/mail.py", line 5, in deliver
    raise RuntimeError("no server")
RuntimeError: no server`;

  expect(readStackTrace(stack)).toEqual([
    {
      title: "RuntimeError: no server",
      ownFrames: [
        'File "/app/mail.py", line 5, in deliver',
        'File "/app/jobs.py", line 12, in receipt',
      ],
    },
    { title: "KeyError: 'SMTP'", ownFrames: ['File "/app/mail.py", line 3, in deliver'] },
  ]);
});
