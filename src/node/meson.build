node_lib = static_library(
    'room_node',
    files(
        'node.c',
        'node_admin.c',
        'node_disk.c',
        'node_groups.c',
        'node_locks.c',
        'node_notify.c',
        'node_peers.c',
        'node_pubsub.c',
        'node_start.c',
        'node_stop.c',
        'node_tls.c',
        'node_users.c',
        'node_waits.c',
        'report/cluster.c',
        'report/info.c',
        'report/info_commands.c',
        'report/inspect.c',
    ),
    include_directories: root_inc,
    dependencies: [cluster_dep, disk_dep, front_dep],
)
node_dep = declare_dependency(
    link_with: node_lib,
    include_directories: root_inc,
    dependencies: [cluster_dep, disk_dep, front_dep],
)
