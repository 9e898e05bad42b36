front_lib = static_library(
    'room_front',
    files(
        'budget.c',
        'connection.c',
        'front.c',
        'idle.c',
        'input.c',
        'listen.c',
        'output.c',
        'read_ahead.c',
        'resp/requests.c',
        'zookeeper/client.c',
        'zookeeper/handshake.c',
        'zookeeper/login.c',
        'zookeeper/port.c',
        'zookeeper/renewals.c',
        'zookeeper/replies.c',
        'zookeeper/requests.c',
        'zookeeper/words.c',
    ),
    include_directories: root_inc,
    dependencies: [session_dep, watches_dep],
)
front_dep = declare_dependency(
    link_with: front_lib,
    include_directories: root_inc,
    dependencies: [session_dep, watches_dep],
)
