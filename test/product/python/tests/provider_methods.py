"""Lists each method of the pinned clients that asks a model over HTTP."""

import functools
import importlib
import inspect
import ssl
from collections.abc import AsyncIterable, Iterable
from typing import Any

import httpx2

_MODEL = {"model": "mock"}
_CHAT = {**_MODEL, "messages": [{"role": "user", "content": "Hi"}], "max_tokens": 9}
_FILE = ("a.png", b"a")
#: A method gets these values for the parameters that it requires, and "a" for the others.
_VALUES: dict[str, Any] = {
    **_CHAT,
    **dict.fromkeys(("file", "image", "audio_sample"), _FILE),
    **dict.fromkeys(("tools", "requests", "events", "tool_outputs", "questions", "inputs"), ()),
}
_IMAGE = {"image_bytes": b"a"}

#: A row has the paths of some methods, and their arguments beyond the required ones.
_ROWS: dict[str, list[tuple[str, dict[str, Any]]]] = {
    "openai": [
        ("responses.create responses.parse responses.stream", {**_MODEL, "input": "Hi"}),
        ("responses.create beta.responses.create", {"stream": True}),
        ("responses.compact responses.input_tokens.count decisions.create", {}),
        ("beta.responses.create beta.responses.compact beta.responses.input_tokens.count", {}),
        ("beta.agents.sessions.create", {"environment": {"type": "none"}}),
        ("beta.agents.sessions.events.create beta.agents.sessions.events.stream", {}),
        ("live.create realtime.client_secrets.create evals.runs.create vector_stores.search", {}),
        ("chat.completions.create chat.completions.parse chat.completions.stream", {}),
        ("completions.create embeddings.create moderations.create batches.create", {}),
        ("images.generate images.edit images.create_variation", {}),
        ("audio.speech.create audio.transcriptions.create audio.translations.create", {}),
        ("audio.speech.with_streaming_response.create responses.with_raw_response.compact", {}),
        ("videos.create videos.remix videos.create_and_poll", {}),
        ("videos.edit videos.extend", {"video": _FILE}),
        ("fine_tuning.jobs.create fine_tuning.alpha.graders.run", {}),
        ("beta.threads.create_and_run beta.threads.create_and_run_stream", {}),
        ("beta.threads.runs.create beta.threads.runs.stream", {}),
        ("beta.threads.runs.submit_tool_outputs", {}),
    ],
    "anthropic": [
        ("beta.messages.create beta.messages.parse beta.messages.stream", {}),
        ("beta.messages.tool_runner beta.messages.count_tokens", {}),
        ("beta.sessions.create beta.sessions.events.send beta.sessions.events.stream", {}),
        ("beta.dreams.create beta.deployments.run", {}),
        ("messages.create messages.parse messages.stream messages.count_tokens", {}),
        ("messages.create beta.messages.create", {"stream": True}),
        ("messages.batches.create beta.messages.batches.create", {}),
    ],
    "google": [
        ("interactions.create", {**_MODEL, "input": "Hi"}),
        ("interactions.create", {**_MODEL, "input": "Hi", "stream": True}),
        ("interactions.create", {**_MODEL, "input": "Hi", "background": True}),
        ("interactions.get", {}),
        ("triggers.run", {"trigger_id": "a"}),
        ("models.generate_content models.generate_content_stream", {}),
        ("models.embed_content models.count_tokens", {}),
        ("chat.send_message chat.send_message_stream", {}),
        ("caches.create", {"config": {"contents": "Hi"}}),
        ("batches.create", {"src": [{"contents": "Hi"}]}),
        ("batches.create_embeddings", {"src": {"inlined_requests": {"contents": "Hi"}}}),
    ],
    "vertex": [
        ("models.generate_content models.compute_tokens models.generate_images", {}),
        ("models.generate_videos", {"source": {"prompt": "Hi"}}),
        ("models.edit_image", {"reference_images": []}),
        ("models.upscale_image", {"image": _IMAGE, "upscale_factor": "x2"}),
        ("models.recontext_image models.segment_image", {"source": {"prompt": "Hi"}}),
    ],
}
METHODS = [
    (client, path, options)
    for client, rows in _ROWS.items()
    for paths, options in rows
    for path in paths.split()
]
#: The mock has no TLS, and each client would load all certificates for a context of its own.
_TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)


async def ask(name: str, path: str, options: dict[str, Any], url: str, is_async: bool) -> None:
    """Calls a method of the blocking or the async client, and reads its answer to the end."""
    with httpx2.Client(verify=_TLS) as blocking:
        async with httpx2.AsyncClient(verify=_TLS) as waiting:
            if name in ("google", "vertex"):
                client = _google(name == "vertex", url, blocking, waiting)
                owner = client.aio if is_async else client
                owner.chat = owner.chats.create(**_MODEL)
            else:
                kind = "Async" * is_async + {"openai": "OpenAI", "anthropic": "Anthropic"}[name]
                http = waiting if is_async else blocking
                create = getattr(importlib.import_module(name), kind)
                owner = create(api_key="mock", base_url=url, max_retries=0, http_client=http)
            method = functools.reduce(getattr, path.split("."), owner)
            await _finish(method(**_required_by(method) | options))


def _google(is_vertex: bool, url: str, blocking: object, waiting: object) -> Any:
    options = {
        "base_url": url,
        "httpx_client": blocking,
        "httpx_async_client": waiting,
        "client_args": {"verify": _TLS},
        "async_client_args": {"verify": _TLS, "ssl": _TLS},
        "retry_options": {"attempts": 1, "http_status_codes": [599]},
    }
    genai = importlib.import_module("google.genai")
    return genai.Client(api_key="mock", vertexai=is_vertex, http_options=options)


def _required_by(method: Any) -> dict[str, Any]:
    return {
        name: _VALUES.get(name, "a")
        for name, it in inspect.signature(method).parameters.items()
        if it.default is it.empty and it.kind not in (it.VAR_KEYWORD, it.VAR_POSITIONAL)
    }


async def _finish(answer: Any) -> None:
    if inspect.isawaitable(answer):
        answer = await answer
    if hasattr(answer, "__aenter__"):
        answer = await answer.__aenter__()
    elif hasattr(answer, "__enter__"):
        answer = answer.__enter__()
    if isinstance(answer, AsyncIterable):
        _ = [part async for part in answer]
    elif isinstance(answer, Iterable):
        list(answer)
