catalog_lib = static_library(
    'room_catalog',
    files(
        'catalog.c',
        'catalog_functions.c',
        'catalog_lease.c',
        'catalog_libraries.c',
        'catalog_nodes.c',
        'catalog_peers.c',
        'catalog_scripts.c',
        'catalog_series.c',
        'catalog_users.c',
        'libraries.c',
        'texts.c',
    ),
    include_directories: root_inc,
    dependencies: [router_dep],
)
catalog_dep = declare_dependency(
    link_with: catalog_lib,
    include_directories: root_inc,
    dependencies: [router_dep],
)
