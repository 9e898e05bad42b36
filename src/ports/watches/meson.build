watches_lib = static_library(
    'room_watches',
    files('bindings.c', 'listing.c', 'requests.c', 'watches.c'),
    include_directories: root_inc,
    dependencies: [notify_dep, znode_dep],
)
watches_dep = declare_dependency(
    link_with: watches_lib,
    include_directories: root_inc,
    dependencies: [notify_dep, znode_dep],
)
