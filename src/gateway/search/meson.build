search_lib = static_library(
    'room_search',
    files(
        'catalog.c',
        'drop.c',
        'find.c',
        'gather.c',
        'info.c',
    ),
    include_directories: root_inc,
    dependencies: routine_dep,
)
search_dep = declare_dependency(link_with: search_lib, include_directories: root_inc, dependencies: routine_dep)
