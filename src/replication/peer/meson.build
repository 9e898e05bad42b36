peer_lib = static_library(
    'room_peer',
    files(
        'channel.c',
        'peer_conn.c',
        'peer_flow.c',
        'peer_frame.c',
        'peer_queue.c',
        'peers.c',
        'peers_connect.c',
        'peers_probe.c',
    ),
    include_directories: root_inc,
    dependencies: [config_dep, env_dep, tls_dep],
)
peer_dep = declare_dependency(
    link_with: peer_lib,
    include_directories: root_inc,
    dependencies: [config_dep, env_dep, tls_dep],
)
