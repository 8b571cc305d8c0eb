# Streams the answer of a model from a step. The first run fails halfway, and Stet takes it back.
# With tenants, give the service the metadata stet.scope = "confined", to keep streams apart.
#
#   curl localhost:8080/Writer/answer --json '"ada"'    # "Ship it today"
#   curl localhost:8080/stet.streams/answers/ada    # ["Do"," not",{"stet":"reset","drop":2},"Ship"
#   curl 'localhost:8080/stet.streams/answers/ada?view=committed'    # ["Ship"," it"," today"]
import json
import urllib.request
from collections.abc import Iterator
from typing import Any

import serving
from restate import Context, Service

writer = Service("Writer")
runs = 0


def ask_model() -> Iterator[str]:
    """Simulates a model whose first answer breaks off."""
    global runs
    runs += 1
    yield from ["Do", " not"] if runs == 1 else ["Ship", " it", " today"]
    if runs == 1:
        raise ConnectionError("the model has hung up")


def post(context: Context, path: str, messages: list) -> bytes:
    """Raises an error if Stet refuses, which also ends a run that a later one has replaced."""
    attempt = context.request().attempt_headers
    url, start = attempt["stet-ingress-url"] + path, attempt.get("stet-attempt-start")
    headers = {"content-type": "application/json"}
    if start is not None:
        headers["stet-attempt-start"] = start
    request = urllib.request.Request(url, json.dumps(messages).encode(), headers)
    with urllib.request.urlopen(request, timeout=60) as response:
        return response.read()


def write_draft(context: Context, begin: str) -> dict:
    draft = json.loads(post(context, begin, []))
    tokens = []
    for token in ask_model():
        post(context, draft["path"], [token])
        tokens.append(token)
    return {"text": "".join(tokens), "commit": {"draft": draft["id"], "messages": len(tokens)}}


@writer.handler()
async def answer(context: Context, user: str) -> str:
    async def stream(handler: str, parameter: dict) -> Any:
        given = json.dumps(parameter).encode()
        name = f"answers/{user}"
        return json.loads(await context.generic_call("stet.streams", handler, given, key=name))

    opened = await stream("open", {})
    # If the step fails for good, the end of the invocation discards its draft.
    written = await context.run_typed("ask model", lambda: write_draft(context, opened["begin"]))
    await stream("commit", written["commit"])
    return written["text"]


serving.run(writer)
