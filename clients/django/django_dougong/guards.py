"""Atomic blocks that an earlier holder of a lock cannot commit behind a later one."""

from collections.abc import Iterator

from django.apps import apps
from django.core.exceptions import ImproperlyConfigured
from django.db import DEFAULT_DB_ALIAS, IntegrityError, transaction
from dougong import Lock

from .blocks import Block
from .errors import Fenced


def raise_token(lock: Lock, using: str) -> None:
    """The lock's row then stays locked until the database's transaction ends."""
    if not apps.is_installed("django_dougong"):
        raise ImproperlyConfigured('add "django_dougong" to INSTALLED_APPS, and migrate')
    model = apps.get_model("django_dougong", "Fence")
    most = model._meta.get_field("name").max_length
    if len(lock.name) > most:
        raise ValueError(f"the name of a lock that guards a database has at most {most} characters")
    fences = model.objects.using(using)
    older = fences.filter(name=lock.name, token__lte=lock.token)
    if older.update(token=lock.token):
        return
    try:
        with transaction.atomic(using):
            fences.create(name=lock.name, token=lock.token)
    except IntegrityError:
        # The row has a higher token, or another holder has only just created it.
        if not older.update(token=lock.token):
            raise Fenced(
                f"database {using!r} has seen a later holder of lock {lock.name!r} than token "
                f"{lock.token}"
            ) from None


def guarded_steps(lock: Lock, using: str) -> Iterator[None]:
    with transaction.atomic(using):
        raise_token(lock, using)
        # A later holder that has rolled back has left no token behind, but Dougong knows of it.
        lock.confirm()
        yield


def guarded(lock: Lock, using: str = DEFAULT_DB_ALIAS) -> Block[None]:
    """An atomic block that raises Fenced before its body if another has taken the lock over."""
    return Block("the guarded block", lambda: guarded_steps(lock, using))
