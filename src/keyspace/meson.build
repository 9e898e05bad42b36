keyspace_lib = static_library(
    'room_keyspace',
    files(
        'bands.c',
        'block.c',
        'chores.c',
        'copy.c',
        'deletions.c',
        'effects.c',
        'element.c',
        'hash.c',
        'list.c',
        'pages.c',
        'string.c',
        'tree.c',
        'tree_edit.c',
        'view.c',
        'view_local.c',
        'view_local_pages.c',
        'view_recorded.c',
        'write_set.c',
    ),
    include_directories: root_inc,
    implicit_include_directories: false, # This room's string.h must not hide that of the C library.
    dependencies: [data_dep],
)
keyspace_dep = declare_dependency(
    link_with: keyspace_lib,
    include_directories: root_inc,
    dependencies: [data_dep],
)
