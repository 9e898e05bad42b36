server_lib = static_library(
    'room_server',
    files(
        'input.c',
        'multi_queue.c',
        'output.c',
        'read_ahead.c',
        'server.c',
        'server_clients.c',
        'session.c',
        'session_block.c',
        'session_input.c',
        'session_level.c',
        'session_monitor.c',
        'session_multi.c',
        'session_prepare.c',
        'session_pubsub.c',
        'session_reply.c',
        'session_txn.c',
        'watch_list.c',
    ),
    include_directories: root_inc,
    dependencies: [txn_dep, catalog_dep, wait_dep],
)
server_dep = declare_dependency(
    link_with: server_lib,
    include_directories: root_inc,
    dependencies: [txn_dep, catalog_dep, wait_dep],
)
