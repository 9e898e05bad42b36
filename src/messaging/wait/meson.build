wait_needs = [consensus_dep, store_dep]
wait_lib = static_library(
    'room_wait',
    files('queues.c', 'record.c', 'waiters.c', 'waits.c'),
    include_directories: root_inc,
    dependencies: wait_needs,
)
wait_dep = declare_dependency(
    link_with: wait_lib,
    include_directories: root_inc,
    dependencies: wait_needs,
)
