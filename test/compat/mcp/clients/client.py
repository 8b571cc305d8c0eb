"""Usage: client.py URL SECONDS CLIENT. It does what client.js does, with the clients for Python."""

import asyncio
import json
import sys

url, seconds, name = sys.argv[1], int(sys.argv[2]), sys.argv[3]


def connect():
    if name == "python":
        from mcp import Client

        return Client(url)
    from agents.mcp import MCPServerStreamableHttp

    # This client gives up after 5 s.
    return MCPServerStreamableHttp(params={"url": f"{url}?wait=3s"})


async def main():
    async with connect() as client:
        listed = await client.list_tools()
        assert "slow" in [tool.name for tool in getattr(listed, "tools", listed)]
        await client.call_tool("slow", {"name": name, "seconds": seconds})
        answer = await client.call_tool("slow", {"seconds": seconds, "name": name})
        waits = 0
        while (answer.structured_content or {}).get("status") == "running":
            handle = answer.structured_content["handle"]
            answer = await client.call_tool("wait_for_result", {"handle": handle})
            waits += 1
        print(json.dumps({"name": name, "waits": waits, "text": answer.content[0].text}))


asyncio.run(main())
