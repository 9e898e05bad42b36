from typing import Any

from django.db import models

UTF8_BYTES_MAX = 4


class ExactName(models.CharField):
    """Text that equals only itself, as the name of a lock does.

    The collations of MySQL and MariaDB ignore case, accents or trailing spaces, and the two have no
    exact one in common. So there the column holds bytes.
    """

    def db_type(self, connection: Any) -> Any:
        if connection.vendor == "mysql":
            return f"varbinary({self.max_length * UTF8_BYTES_MAX})"
        return super().db_type(connection)

    def from_db_value(self, value: Any, _expression: Any, _connection: Any) -> Any:
        return value.decode() if isinstance(value, bytes) else value
