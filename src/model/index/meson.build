index_lib = static_library(
    'room_index',
    files(
        'check.c',
        'derive.c',
        'find.c',
        'indexes.c',
        'jobs.c',
        'list.c',
        'message.c',
        'partitions.c',
        'pending.c',
        'plan.c',
        'row_maker.c',
        'rows.c',
        'vectors.c',
    ),
    include_directories: root_inc,
    dependencies: query_dep,
)
index_dep = declare_dependency(link_with: index_lib, include_directories: root_inc, dependencies: query_dep)
