backup_lib = static_library(
    'room_backup',
    files(
        'link.c',
        'ports.c',
        'take.c',
    ),
    include_directories: root_inc,
    dependencies: [catalog_dep, snapshot_dep, libcrypto, zstd_dep],
)
backup_dep = declare_dependency(
    link_with: backup_lib,
    include_directories: root_inc,
    dependencies: [catalog_dep, snapshot_dep, libcrypto, zstd_dep],
)
