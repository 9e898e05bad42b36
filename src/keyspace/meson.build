math_dep = meson.get_compiler('c').find_library('m')
keyspace_lib = static_library(
    'room_keyspace',
    files(
        'algebra.c',
        'bands.c',
        'block.c',
        'chores.c',
        'copy.c',
        'deletions.c',
        'effects.c',
        'element.c',
        'hash.c',
        'hyperloglog.c',
        'list.c',
        'pages.c',
        'set.c',
        'string.c',
        'tree.c',
        'tree_edit.c',
        'tree_loader.c',
        'type.c',
        'view.c',
        'view_local.c',
        'view_local_pages.c',
        'view_recorded.c',
        'worktable.c',
        'write_set.c',
        'zset.c',
    ),
    include_directories: root_inc,
    implicit_include_directories: false, # This room's string.h must not hide that of the C library.
    dependencies: [data_dep, math_dep],
)
keyspace_dep = declare_dependency(
    link_with: keyspace_lib,
    include_directories: root_inc,
    dependencies: [data_dep, math_dep],
)
