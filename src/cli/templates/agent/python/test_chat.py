"""Runs the handlers against a test server, whose time the tests control."""

import asyncio
from datetime import timedelta
from queue import Queue

import httpx2
import pytest
from stet.testing import Client, Server, StetError

import mock_model
import orders
from chat import TITLE, ask, chat, model, stop
from events import Approval, Decision, End, Event, Start, Text

KEY = "first"


@pytest.fixture
def acme(stet_server: Server, monkeypatch: pytest.MonkeyPatch) -> Client:
    """A tenant whose questions go to the mock, also if OPENAI_API_KEY is set."""
    client = httpx2.AsyncClient(base_url="http://mock", transport=mock_model.transport)
    monkeypatch.setattr("model.client", client)
    return stet_server.tenant("acme")


def until[T](tenant: Client, kind: type[T], count: int = 1) -> tuple[T, str]:
    """Waits for an event of this kind, and returns it with the text of the latest turn."""
    for events in tenant.follow(KEY, Event):
        found = [event for event in events if isinstance(event, kind)]
        if len(found) >= count:
            start = max(index for index, event in enumerate(events) if isinstance(event, Start))
            return found[count - 1], "".join(
                it.text for it in events[start:] if isinstance(it, Text)
            )
    raise AssertionError(f"No {kind.__name__} has come")


def kill_answer(acme: Client) -> None:
    """Does what `stet invocations kill` does."""
    with httpx2.Client(base_url=acme.admin, trust_env=False) as admin:
        turn = admin.get(f"/stet/objects/Chat/{KEY}/state/turn?scope=acme").json()
        admin.patch(f"/invocations/{turn['invocation']}/kill").raise_for_status()


def test_answers_charges_and_lists_for_its_tenant_alone(stet_server: Server, acme: Client) -> None:
    acme.call(ask, "Repeat that", key=KEY)

    assert until(acme, End)[1] == "I have said nothing yet."
    budget = acme.budget(model, "tokens")
    assert budget
    assert budget.left < budget.amount
    assert [each[TITLE] for each in acme.list(chat).objects] == ["Repeat that"]
    assert stet_server.tenant("globex").list(chat).objects == []


@pytest.mark.parametrize("way", ["stop", "kill"])
def test_the_model_sees_the_text_that_the_page_has_kept(acme: Client, way: str) -> None:
    acme.call(ask, "Tell me a story", key=KEY)
    acme.call(ask, "Repeat that", key=KEY)
    until(acme, Text, 2)

    if way == "stop":
        acme.call(stop, until(acme, Start)[0].id, key=KEY)
    else:
        kill_answer(acme)

    assert until(acme, End)[0].outcome == "stopped"
    _, text = until(acme, End, 2)
    assert text.startswith("I said: A parcel")
    assert "The end" not in text


def test_a_killed_answer_ends_on_the_page_without_a_further_question(acme: Client) -> None:
    acme.call(ask, "Tell me a story", key=KEY)
    until(acme, Text, 2)

    kill_answer(acme)

    assert until(acme, End)[0].outcome == "stopped"


def test_a_conversation_goes_on_after_its_stream_was_deleted_during_an_answer(acme: Client) -> None:
    acme.call(ask, "Tell me a story", key=KEY)
    until(acme, Text)
    stream = f"{acme.ingress}/stet.streams/@acme/{KEY}"
    httpx2.delete(stream, trust_env=False).raise_for_status()

    acme.call(ask, "Hello", key=KEY)

    assert until(acme, End, 2)[1].startswith("I am a mock")


def test_tools_run_in_parallel_and_the_model_gets_their_results_and_errors(
    acme: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    find, all_begun, found = orders.find, asyncio.Barrier(3), []

    async def find_together(tenant: str, order: int) -> str:
        found.append(order)
        await all_begun.wait()
        return await find(tenant, order)

    monkeypatch.setattr(orders, "find", find_together)

    acme.call(ask, "Where are the orders 7, 404 and 8?", key=KEY)

    text = until(acme, End)[1]
    assert text == "Order 7 is on its way. There is no order 404. Order 8 is on its way."
    assert sorted(found) == [7, 8, 404]


def test_a_stop_ends_the_running_tools_and_the_model_is_not_asked_again(
    acme: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    log: Queue[str] = Queue()

    async def stall(tenant: str, order: int) -> None:
        log.put("begun")
        try:
            await asyncio.Event().wait()
        finally:
            log.put("ended")

    monkeypatch.setattr(orders, "find", stall)
    acme.call(ask, "Where are the orders 7 and 8?", key=KEY)
    assert [log.get(timeout=60) for _ in range(2)] == ["begun"] * 2

    acme.call(stop, until(acme, Start)[0].id, key=KEY)

    end, text = until(acme, End)
    assert (end.outcome, text) == ("stopped", "")
    assert [log.get(timeout=60) for _ in range(2)] == ["ended"] * 2


def test_the_manager_approves_while_the_conversation_goes_on(
    acme: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    mails: Queue[dict[str, str]] = Queue()
    monkeypatch.setattr("chat.mail_manager", lambda tenant, title, links: mails.put(links))
    acme.call(ask, "Refund order 7", key=KEY)
    links = mails.get(timeout=60)

    acme.call(ask, "Repeat that", key=KEY)
    assert until(acme, End, 2)[0].outcome == "answered"
    httpx2.post(links["Approve"], trust_env=False).raise_for_status()

    assert until(acme, Decision)[0].text == "Order 7 was refunded."


def test_a_refund_that_nobody_approves_ends_after_a_day(stet_server: Server, acme: Client) -> None:
    acme.call(ask, "Refund order 8", key=KEY)
    until(acme, Approval)

    stet_server.advance(timedelta(hours=25))

    assert until(acme, Decision)[0].text == "Order 8 was not approved in time."


def test_a_model_that_keeps_failing_ends_only_the_turn(stet_server: Server, acme: Client) -> None:
    acme.call(ask, "Please fail", key=KEY)
    acme.call(ask, "Repeat that", key=KEY)
    stet_server.advance(timedelta(minutes=1))

    assert until(acme, End)[0].outcome == "failed"
    assert until(acme, End, 2)[0].outcome == "answered"


def test_a_rejected_question_costs_nothing_and_is_forgotten(acme: Client) -> None:
    acme.call(ask, "Say something forbidden", key=KEY)

    assert until(acme, End)[0].outcome == "rejected"
    budget = acme.budget(model, "tokens")
    assert budget
    assert budget.left == budget.amount
    acme.call(ask, "Repeat that", key=KEY)
    assert until(acme, End, 2)[0].outcome == "answered"


def test_a_spent_budget_says_when_it_resets(stet_server: Server, acme: Client) -> None:
    acme.call(ask, "Write a novel", key=KEY)
    acme.call(ask, "Repeat that", key=KEY)

    end, _ = until(acme, End, 2)
    budget = acme.budget(model, "tokens")
    assert budget
    assert end == End(end.id, "refused", budget.resets_at)

    stet_server.set_rules({"model/acme": {"budgets": ["200000tokens/1mo"]}})
    acme.call(ask, "Repeat that", key=KEY)
    assert until(acme, End, 3)[0].outcome == "answered"


def test_a_question_can_be_stopped_while_it_waits(stet_server: Server, acme: Client) -> None:
    stet_server.set_rules({"model/acme": {"rates": ["1/1h"]}})
    acme.call(ask, "Repeat that", key=KEY)
    acme.call(ask, "Repeat that", key=KEY)

    acme.call(stop, until(acme, Start, 2)[0].id, key=KEY)

    end, text = until(acme, End, 2)
    assert (end.outcome, text) == ("stopped", "")


def test_a_retry_that_the_budget_cannot_pay_is_refused(stet_server: Server, acme: Client) -> None:
    stet_server.set_rules({"model/acme": {"budgets": ["1000tokens/1mo"], "when_spent": "refuse"}})
    acme.call(ask, "Please fail", key=KEY)
    stet_server.advance(timedelta(minutes=1))

    assert until(acme, End)[0].outcome == "refused"


def test_a_very_long_question_is_refused(acme: Client) -> None:
    with pytest.raises(StetError, match="400"):
        acme.call(ask, "?" * 2_001, key=KEY)


def test_a_conversation_expires_with_its_stream(stet_server: Server, acme: Client) -> None:
    acme.call(ask, "Repeat that", key=KEY)
    until(acme, End)

    stet_server.advance(timedelta(days=30, minutes=30))

    assert acme.list(chat).objects == []
    with pytest.raises(StetError, match="404"):
        acme.messages(KEY, Event)
