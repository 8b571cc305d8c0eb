import os
from collections.abc import Mapping

import httpx2

http = httpx2.Client(base_url=os.environ["PROVIDER_URL"], timeout=120)


def post(path: str, idempotency_key: str, body: Mapping[str, object]) -> str:
    """Calls the provider. A crash can repeat a step, so each request has an idempotency key."""
    response = http.post(path, json=body, headers={"idempotency-key": idempotency_key})
    return str(response.raise_for_status().json())
