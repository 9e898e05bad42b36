keyspace_lib = static_library(
    'room_keyspace',
    files(
        'block.c',
        'chores.c',
        'copy.c',
        'deletions.c',
        'effects.c',
        'element.c',
        'hash.c',
        'list.c',
        'pages.c',
        'tree.c',
        'tree_edit.c',
        'view.c',
        'view_local.c',
        'view_local_pages.c',
        'view_recorded.c',
        'write_set.c',
    ),
    include_directories: root_inc,
    dependencies: [data_dep],
)
keyspace_dep = declare_dependency(
    link_with: keyspace_lib,
    include_directories: root_inc,
    dependencies: [data_dep],
)
