# The step core of libraft needs libc only when it is linked statically.
raft_lib_dep = cc.find_library('raft', static: true)

consensus_lib = static_library(
    'room_consensus',
    files(
        'engine.c',
        'engine_config.c',
        'engine_guards.c',
        'engine_heap.c',
        'engine_message.c',
        'engine_receive.c',
        'engine_step.c',
        'members.c',
        'message.c',
        'read_index.c',
        'replica.c',
        'replica_ahead.c',
        'replica_early.c',
        'replica_entries.c',
        'replica_follow.c',
        'replica_force.c',
        'replica_install.c',
        'replica_lag.c',
        'replica_log.c',
        'replica_members.c',
        'replica_pull.c',
        'replica_records.c',
        'replica_replay.c',
        'replica_send.c',
        'replica_state.c',
        'replica_step.c',
        'replica_timer.c',
        'replica_transfer.c',
        'read_rounds.c',
    ),
    include_directories: root_inc,
    dependencies: [log_dep, peer_dep, raft_lib_dep],
)
consensus_dep = declare_dependency(
    link_with: consensus_lib,
    include_directories: root_inc,
    dependencies: [log_dep, peer_dep, raft_lib_dep],
)
