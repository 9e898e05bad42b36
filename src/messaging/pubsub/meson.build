pubsub_needs = [data_dep, store_dep]
pubsub_lib = static_library(
    'room_pubsub',
    files(
        'work_queue.c',
        'bundle.c',
        'distances.c',
        'links.c',
        'order.c',
        'publish.c',
        'pubsub.c',
        'recent.c',
        'record.c',
        'subscribers.c',
        'tallies.c',
        'topics.c',
        'witnesses.c',
    ),
    include_directories: root_inc,
    dependencies: pubsub_needs,
)
pubsub_dep = declare_dependency(
    link_with: pubsub_lib,
    include_directories: root_inc,
    dependencies: pubsub_needs,
)
