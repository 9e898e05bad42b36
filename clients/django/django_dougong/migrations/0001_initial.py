from django.db import migrations, models


class Migration(migrations.Migration):
    initial = True

    operations = [
        migrations.CreateModel(
            name="Fence",
            fields=[
                ("name", models.CharField(max_length=255, primary_key=True, serialize=False)),
                ("token", models.BigIntegerField()),
            ],
            options={"db_table": "dougong_fence", "default_permissions": ()},
        ),
    ]
