"""Follows a stream with the Python client, and prints a line for each batch."""

import json
import sys

from durable_streams import stream

url, live, offset = sys.argv[1:]
with stream(url, offset=offset, live=live) as response:
    for event in response.iter_events(mode="json_batches"):
        print(json.dumps({"messages": event.data, "offset": event.next_offset}), flush=True)
