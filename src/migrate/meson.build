migrate_lib = static_library(
    'room_migrate',
    files(
        'export.c',
        'export_pages.c',
    ),
    include_directories: root_inc,
    dependencies: [backup_dep],
)
migrate_dep = declare_dependency(
    link_with: migrate_lib,
    include_directories: root_inc,
    dependencies: [backup_dep],
)
