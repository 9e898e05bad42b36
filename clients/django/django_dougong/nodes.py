"""The nodes that the settings name."""

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from dougong.nodes import TIMEOUT_SECONDS, Command, Nodes, checked, has_code, nodes_at

__all__ = ["Command", "Nodes", "checked", "get_nodes", "has_code"]


def get_nodes() -> Nodes:
    options = getattr(settings, "DOUGONG", None)
    if not isinstance(options, dict) or not options.get("LOCATION"):
        raise ImproperlyConfigured('set DOUGONG = {"LOCATION": ["redis://HOST:7379/0", ...]}')
    unknown = sorted(set(options) - {"LOCATION", "TIMEOUT"})
    if unknown:
        raise ImproperlyConfigured(f"DOUGONG takes LOCATION and TIMEOUT, not {', '.join(unknown)}")
    try:
        return nodes_at(options["LOCATION"], options.get("TIMEOUT", TIMEOUT_SECONDS))
    except ValueError as error:
        raise ImproperlyConfigured(f"DOUGONG: {error}") from error
