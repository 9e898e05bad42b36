from django.db import models

from .fields import ExactName


class Fence(models.Model):
    """The highest token under which a lock has guarded a block in this database."""

    name = ExactName(max_length=255, primary_key=True)
    token = models.BigIntegerField()

    class Meta:
        db_table = "dougong_fence"
        default_permissions = ()
