"""Follows a stream with the Python client, and prints a line for each batch or lost connection."""
import json
import sys
import time

from durable_streams import stream

url, live, offset = sys.argv[1:]
while True:
    try:
        with stream(url, offset=offset, live=live) as response:
            for event in response.iter_events(mode="json_batches"):
                offset = event.next_offset
                print(json.dumps({"messages": event.data, "offset": offset}), flush=True)
    except Exception as error:
        print(json.dumps({"error": type(error).__name__}), flush=True)
    time.sleep(0.2)
