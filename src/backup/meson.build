backup_lib = static_library(
    'room_backup',
    files(
        'catalog.c',
        'chain.c',
        'directory.c',
        'directory_memory.c',
        'feed.c',
        'flush.c',
        'frames.c',
        'manifest.c',
        'ports.c',
        'reader.c',
        'restore.c',
        'settings.c',
        'take.c',
        'tally.c',
        'versions.c',
        'writer.c',
    ),
    include_directories: root_inc,
    dependencies: [catalog_dep, client_dep, snapshot_dep, libcrypto, zstd_dep],
)
backup_dep = declare_dependency(
    link_with: backup_lib,
    include_directories: root_inc,
    dependencies: [catalog_dep, client_dep, snapshot_dep, libcrypto, zstd_dep],
)
