"""Tells when the body of a function runs, so that a decorator does not end before it."""

import asyncio
import functools
import inspect
from collections.abc import AsyncGenerator, Callable, Generator, Iterator, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from typing import Any, TypeVar

Function = TypeVar("Function", bound=Callable[..., Any])

# A decorator around a generator returns one of these if it has not run the generator itself.
SUSPENDED = (Generator, AsyncGenerator, AbstractContextManager, AbstractAsyncContextManager)


def is_on_event_loop() -> bool:
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return False
    return True


def layers_of(function: Any, *, unwraps: bool = False) -> Iterator[Any]:
    """Yields the callable and those that it stands for. `unwraps` adds those behind decorators."""
    yield function
    if isinstance(function, functools.partial):
        yield from layers_of(function.func, unwraps=unwraps)
    elif inspect.ismethod(function):
        yield from layers_of(function.__func__, unwraps=unwraps)
    elif unwraps and inspect.isfunction(function) and hasattr(function, "__wrapped__"):
        yield from layers_of(getattr(function, "__wrapped__"), unwraps=unwraps)
    elif callable(function) and not inspect.isroutine(function):
        yield type(function).__call__


def is_async(function: Any, *, unwraps: bool = False) -> bool:
    """Before Python 3.12, Django and asgiref mark their async callables in asyncio's own way."""
    return any(
        inspect.iscoroutinefunction(layer) or "_is_coroutine" in getattr(layer, "__dict__", ())
        for layer in layers_of(function, unwraps=unwraps)
    )


def is_async_dispatch(function: Any, args: Sequence[Any]) -> bool:
    """The `dispatch` of Django's views is a plain method, even if their handlers are async."""
    layers = list(layers_of(function, unwraps=True))
    if not any(getattr(layer, "__name__", "") == "dispatch" for layer in layers):
        return False
    views = [*(layer.__self__ for layer in layers if inspect.ismethod(layer)), *args[:1]]
    return any(getattr(view, "view_is_async", False) is True for view in views)


def is_generator(function: Any, *, unwraps: bool = False) -> bool:
    return any(
        inspect.isgeneratorfunction(layer) or inspect.isasyncgenfunction(layer)
        for layer in layers_of(function, unwraps=unwraps)
    )


def refuse_generator(function: Any, guard: str) -> None:
    if is_generator(function):
        raise TypeError(f"the body of a generator would run outside {guard}")


def finished(function: Any, result: Any, guard: str) -> Any:
    """Returns the result of a plain function, or raises TypeError if its work is still to come."""
    if inspect.iscoroutine(result):
        result.close()
        raise TypeError(
            f"a plain function has returned a coroutine, which would run outside {guard}"
        )
    if asyncio.isfuture(result) and not result.done():
        result.cancel()
        raise TypeError(f"a plain function has returned a task, which would run outside {guard}")
    if isinstance(result, SUSPENDED) and is_generator(function, unwraps=True):
        raise TypeError(f"the body of a generator would run outside {guard}")
    return result
