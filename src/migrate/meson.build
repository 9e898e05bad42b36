migrate_lib = static_library(
    'room_migrate',
    files(
        'batch.c',
        'dumps.c',
        'erase.c',
        'export.c',
        'export_pages.c',
        'follow.c',
        'masters.c',
        'rdb_file.c',
        'recreate.c',
        'replay.c',
        'survey.c',
        'switch.c',
        'target.c',
        'zookeeper/copy.c',
        'zookeeper/walk.c',
    ),
    include_directories: root_inc,
    dependencies: [backup_dep],
)
migrate_dep = declare_dependency(
    link_with: migrate_lib,
    include_directories: root_inc,
    dependencies: [backup_dep],
)
