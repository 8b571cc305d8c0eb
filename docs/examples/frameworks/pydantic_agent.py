"""A support agent with Pydantic AI."""

import restate
from openai import AsyncOpenAI
from pydantic_ai import Agent
from pydantic_ai.models.openai import OpenAIResponsesModel
from pydantic_ai.providers.openai import OpenAIProvider
from restate.ext.pydantic import RestateAgent

from shop import find_order, refund

provider = OpenAIProvider(openai_client=AsyncOpenAI(max_retries=0))
model = OpenAIResponsesModel("gpt-5-mini", provider=provider)
agent = RestateAgent(Agent(model, tools=[find_order, refund]))
support = restate.Service("Support")


@support.handler()
async def answer(_: restate.Context, question: str) -> str:
    result = await agent.run(question)
    return result.output


app = restate.app([support])
