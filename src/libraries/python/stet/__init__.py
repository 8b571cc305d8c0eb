"""Typed access to the features of Stet, for handlers of the official Restate SDK."""

from restate import InvocationRetryPolicy, RunOptions, SendHandle, Servable
from restate.exceptions import RetryableError, TerminalError
from restate.serde import BytesSerde, JsonSerde, Serde

from ._client import (
    Client,
    Invocation,
    InvocationStatus,
    Sent,
    SyncClient,
    SyncInvocation,
    SyncSent,
)
from ._client_requests import StetError
from ._context import (
    Context,
    ObjectContext,
    ObjectSharedContext,
    WorkflowContext,
    WorkflowSharedContext,
    extend,
)
from ._definitions import Service, VirtualObject, Workflow
from ._draft_writer import Draft
from ._env_file import load_env
from ._failures import ErrorInfo, Retry, StepInfo
from ._fan_out import ItemError, ItemFailure, ItemSuccess, Progress, Task
from ._jobs import Failure
from ._limit import Budget, KeyedLimit, Limit, Rate, Rule, limit
from ._links import ApprovalRequest
from ._lists import ListedObject, ListPage, UnreadableObject
from ._logger import get_logger
from ._metadata import Batch, Debounce, Tool, handler_metadata, metadata
from ._mount import asgi, django_path
from ._operation import CancelledError, StepTimeoutError
from ._permits import BudgetStatus, LimitError
from ._provider_errors import ProviderError
from ._provider_table import ProviderErrorKind
from ._running_steps import attempt, heartbeat
from ._schedule import Schedule
from ._serve import serve
from ._state import Condition, Field, State
from ._streams import SharedStream, Stream, StreamEnd, StreamPage
from ._task import task
from ._tasks import as_completed, wait
from ._tokens import EndUserToken, TokenError, create_token

__all__ = [
    "ApprovalRequest",
    "Batch",
    "Budget",
    "BudgetStatus",
    "BytesSerde",
    "CancelledError",
    "Client",
    "Condition",
    "Context",
    "Debounce",
    "Draft",
    "EndUserToken",
    "ErrorInfo",
    "Failure",
    "Field",
    "Invocation",
    "InvocationRetryPolicy",
    "InvocationStatus",
    "ItemError",
    "ItemFailure",
    "ItemSuccess",
    "JsonSerde",
    "KeyedLimit",
    "Limit",
    "LimitError",
    "ListPage",
    "ListedObject",
    "ObjectContext",
    "ObjectSharedContext",
    "Progress",
    "ProviderError",
    "ProviderErrorKind",
    "Rate",
    "Retry",
    "RetryableError",
    "Rule",
    "RunOptions",
    "Schedule",
    "SendHandle",
    "Sent",
    "Serde",
    "Servable",
    "Service",
    "SharedStream",
    "State",
    "StepInfo",
    "StepTimeoutError",
    "StetError",
    "Stream",
    "StreamEnd",
    "StreamPage",
    "SyncClient",
    "SyncInvocation",
    "SyncSent",
    "Task",
    "TerminalError",
    "TokenError",
    "Tool",
    "UnreadableObject",
    "VirtualObject",
    "Workflow",
    "WorkflowContext",
    "WorkflowSharedContext",
    "as_completed",
    "asgi",
    "attempt",
    "create_token",
    "django_path",
    "extend",
    "get_logger",
    "handler_metadata",
    "heartbeat",
    "limit",
    "load_env",
    "metadata",
    "serve",
    "task",
    "wait",
]
