catalog_lib = static_library(
    'room_catalog',
    files(
        'backups.c',
        'catalog.c',
        'functions.c',
        'libraries.c',
        'library_changes.c',
        'limit.c',
        'loading.c',
        'nodes.c',
        'peers.c',
        'records.c',
        'revocation.c',
        'scripts.c',
        'series.c',
        'texts.c',
        'users.c',
        'users_lease.c',
    ),
    include_directories: root_inc,
    dependencies: [call_dep],
)
catalog_dep = declare_dependency(
    link_with: catalog_lib,
    include_directories: root_inc,
    dependencies: [call_dep],
)
