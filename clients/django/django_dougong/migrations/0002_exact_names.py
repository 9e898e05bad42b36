from typing import Any

from django.db import migrations

from ..fields import ExactName


def store_bytes(_apps: Any, editor: Any) -> None:
    """The column may have any character set, and its bytes must be UTF-8."""
    if editor.connection.vendor != "mysql":
        return
    with editor.connection.cursor() as cursor:
        cursor.execute("SHOW FULL COLUMNS FROM dougong_fence LIKE 'name'")
        has_collation = cursor.fetchone()[2] is not None
    if has_collation:
        for kind in "varchar(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin", "varbinary(1020)":
            editor.execute(f"ALTER TABLE dougong_fence MODIFY name {kind} NOT NULL")


class Migration(migrations.Migration):
    dependencies = [("django_dougong", "0001_initial")]

    # Other databases need no change. The way back keeps the bytes, which the older code can use,
    # because names that were told apart meanwhile would collide.
    operations = [
        migrations.SeparateDatabaseAndState(
            state_operations=[
                migrations.AlterField(
                    "Fence", "name", ExactName(max_length=255, primary_key=True, serialize=False)
                )
            ]
        ),
        migrations.RunPython(
            store_bytes, migrations.RunPython.noop, atomic=False, hints={"model_name": "fence"}
        ),
    ]
