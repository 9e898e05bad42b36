lock_needs = [consensus_dep, data_dep, protocol_dep]
lock_lib = static_library(
    'room_lock',
    files(
        'acquire.c',
        'claims.c',
        'expect.c',
        'invariants.c',
        'leases.c',
        'notice.c',
        'request.c',
        'rows.c',
        'sessions.c',
        'show.c',
        'split.c',
        'table.c',
        'zk_sessions.c',
    ),
    include_directories: root_inc,
    dependencies: lock_needs,
)
lock_dep = declare_dependency(
    link_with: lock_lib,
    include_directories: root_inc,
    dependencies: lock_needs,
)
