"""The real clients of model providers, and a server that answers them with `errors.json`."""

import importlib
import json
import threading
import time
from collections import Counter
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import httpx2

_TABLE = json.loads((Path(__file__).parents[3] / "integration/providers/errors.json").read_text())
CASES: dict[str, dict[str, Any]] = {case["name"]: case for case in _TABLE["cases"]}
_ANSWER = {"status": 200, "body": {"choices": [], "content": []}}
_REQUEST: dict[str, Any] = {"model": "mock", "messages": [{"role": "user", "content": "Hi"}]}


class Provider(ThreadingHTTPServer):
    """The first part of a request's path names a case, or a tenant that is in `answers`."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.key = "mock"
        self.answers: dict[str, Callable[[], str]] = {}
        self.sent: Counter[str] = Counter()
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()

    async def ask(self, part: str, api: str, is_stream: bool = False, seconds: float = 50) -> str:
        # An import statement would make mypy read all of a client, which takes a minute.
        module = importlib.import_module(
            {"azure": "openai", "google": "google.genai"}.get(api, api)
        )
        url = f"http://127.0.0.1:{self.server_port}/{part}"
        if api == "httpx2":
            async with httpx2.AsyncClient(timeout=seconds, verify=False) as plain:
                (await plain.post(f"{url}/chat/completions")).raise_for_status()
        elif api == "google":
            await _ask_google(module, url, is_stream, seconds, self.key)
        else:
            options = {"api_key": self.key, "base_url": url, "max_retries": 0, "timeout": seconds}
            await _ask_other(module, api, is_stream, options)
        return "answer"


async def _ask_google(genai: Any, url: str, is_stream: bool, seconds: float, key: str) -> None:
    options = {"base_url": url, "timeout": int(seconds * 1_000)}
    async with genai.Client(api_key=key, vertexai=False, http_options=options).aio as client:
        if is_stream:
            stream = await client.models.generate_content_stream(model="mock", contents="Hi")
            _ = [chunk async for chunk in stream]
        else:
            await client.models.generate_content(model="mock", contents="Hi")


async def _ask_other(module: Any, api: str, is_stream: bool, options: dict[str, Any]) -> None:
    name = {"openai": "AsyncOpenAI", "azure": "AsyncAzureOpenAI"}.get(api, "AsyncAnthropic")
    version = {"api_version": "1"} if api == "azure" else {}
    async with getattr(module, name)(**options, **version) as client:
        # Without any key, Anthropic's constructor would look for those of the machine.
        if api == "anthropic" and not options["api_key"]:
            client.api_key = client.auth_token = None
        resource = client.messages if api == "anthropic" else client.chat.completions
        answer = await resource.create(**_REQUEST, max_tokens=9, stream=is_stream)
        if is_stream:
            _ = [chunk async for chunk in answer]


class _Handler(BaseHTTPRequestHandler):
    server: Provider
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        self.do_POST()

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers.get("content-length", 0)))
        self.close_connection = True
        part = self.path.split("/")[1]
        self.server.sent[part] += 1
        name = self.server.answers.get(part, lambda: part)()
        case: dict[str, Any] = CASES.get(name, _ANSWER)
        body, breaks, api = case.get("body"), case.get("breaks"), name.split("-")[0]
        if breaks == "silence":
            time.sleep(1)
        if case["status"] == 0:
            return
        text = body if isinstance(body, str) else json.dumps(body)
        kind = "text/html" if isinstance(body, str) else "application/json"
        if breaks is not None:
            event = "event: error\n" * (api == "anthropic") + f"data: {text}\n\n"
            text = _TABLE["streamStarts"][api] + (event if breaks == "event" else "")
            kind = "text/event-stream"
        length = len(text) + (breaks == "connection")
        headers = {"content-type": kind, "content-length": length, **case.get("headers", {})}
        self.send_response_only(case["status"])
        for header, value in headers.items():
            self.send_header(header, str(value))
        self.end_headers()
        self.wfile.write(text.encode())
