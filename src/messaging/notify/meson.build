notify_lib = static_library(
    'room_notify',
    files(
        'changes.c',
        'event.c',
        'feeds.c',
        'marks.c',
        'merge.c',
        'notify.c',
        'own_writes.c',
        'prefixes.c',
        'trackers.c',
        'znodes.c',
    ),
    include_directories: root_inc,
    dependencies: pubsub_dep,
)
notify_dep = declare_dependency(
    link_with: notify_lib,
    include_directories: root_inc,
    dependencies: pubsub_dep,
)
