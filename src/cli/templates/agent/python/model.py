"""Asks a model with the API of OpenAI. Without OPENAI_API_KEY, a mock answers."""

import json
import os
from collections import defaultdict
from dataclasses import asdict, dataclass
from typing import Literal

import httpx2
import stet

import mock_model
from events import Text

ANSWER_TOKENS_MAX = 500
INSTRUCTIONS = (
    "You help the support staff of a shop. Answer briefly, in plain text. "
    "When you use the tool refund, say that a person has to approve it."
)
REFUND = {
    "name": "refund",
    "description": "Asks a person to approve the refund of an order",
    "parameters": {
        "type": "object",
        "properties": {"order": {"type": "integer"}},
        "required": ["order"],
    },
}

# Stet retries the step, and counts each request against the limit, so the client must not retry.
# The clients of OpenAI and Anthropic work too, with max_retries=0.
key = os.environ.get("OPENAI_API_KEY")
client = httpx2.AsyncClient(
    base_url=os.environ.get("OPENAI_BASE_URL", "https://api.openai.com/v1"),
    headers={"authorization": f"Bearer {key}"},
    timeout=60,
    transport=None if key else mock_model.transport,
)


@dataclass(frozen=True)
class Message:
    role: Literal["user", "assistant", "system"]
    content: str


@dataclass(frozen=True)
class Reply:
    refunds: list[int]
    """The orders that the model wants to refund."""
    tokens: int | None


def estimate_tokens(history: list[Message]) -> int:
    """Returns what a request reserves of the budget, until the model reports what it has used."""
    return len(json.dumps([INSTRUCTIONS, REFUND, *map(asdict, history)])) // 3 + ANSWER_TOKENS_MAX


def request_for(history: list[Message]) -> dict[str, object]:
    return {
        "model": os.environ.get("OPENAI_MODEL", "gpt-4.1-mini"),
        "messages": [asdict(message) for message in (Message("system", INSTRUCTIONS), *history)],
        "tools": [{"type": "function", "function": REFUND}],
        "max_completion_tokens": ANSWER_TOKENS_MAX,
        "stream": True,
        "stream_options": {"include_usage": True},
    }


async def ask_model(draft: stet.Draft[Text], history: list[Message]) -> Reply:
    tokens = None
    arguments: defaultdict[int, str] = defaultdict(str)
    async with client.stream("POST", "/chat/completions", json=request_for(history)) as response:
        response.raise_for_status()
        async for line in response.aiter_lines():
            if not line.startswith("data:"):
                continue
            data = line.removeprefix("data:").strip()
            if data == "[DONE]":
                orders = [json.loads(text).get("order") for text in arguments.values()]
                return Reply([order for order in orders if isinstance(order, int)], tokens)
            chunk = json.loads(data)
            if chunk.get("usage"):
                tokens = chunk["usage"]["total_tokens"]
            for choice in chunk["choices"]:
                if text := choice["delta"].get("content"):
                    draft.append(Text(text))
                for call in choice["delta"].get("tool_calls") or []:
                    arguments[call["index"]] += call["function"].get("arguments") or ""
    raise ConnectionError("The model's answer has broken off")
