"""Context managers around transactions of Django, which exist only in synchronous code."""

import functools
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, Generic, Optional, TypeVar, cast

from dougong.calls import Function, finished, is_async, refuse_generator

Value = TypeVar("Value")


class Block(Generic[Value]):
    """Works like contextmanager, whose decorator would end before a coroutine has begun."""

    def __init__(self, name: str, steps: Callable[[], Iterator[Value]]) -> None:
        self._name = name
        self._make = contextmanager(steps)
        self._manager = self._make()

    def __enter__(self) -> Value:
        return self._manager.__enter__()

    def __exit__(self, *details: Any) -> Optional[bool]:
        return self._manager.__exit__(*details)

    def __call__(self, function: Function) -> Function:
        refuse_generator(function, self._name)
        if is_async(function):
            raise TypeError(
                f"the body of a coroutine would run outside {self._name}; "
                "decorate a plain function, and call that through sync_to_async"
            )

        @functools.wraps(function)
        def inside(*args: Any, **kwargs: Any) -> Any:
            with self._make():
                return finished(function, function(*args, **kwargs), self._name)

        return cast(Function, inside)
