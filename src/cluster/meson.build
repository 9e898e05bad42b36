cluster_lib = static_library(
    'room_cluster',
    files(
        'bootstrap.c',
        'bootstrap_flags.c',
        'identity.c',
        'leadership.c',
        'levels.c',
        'lineage.c',
        'load_report.c',
        'members.c',
        'stalls.c',
        'status_message.c',
    ),
    include_directories: root_inc,
    dependencies: [command_dep],
)
cluster_dep = declare_dependency(
    link_with: cluster_lib,
    include_directories: root_inc,
    dependencies: [command_dep],
)
