pubsub_needs = [consensus_dep, store_dep]
pubsub_lib = static_library(
    'room_pubsub',
    files('links.c', 'pubsub.c', 'record.c', 'subscribers.c', 'topics.c'),
    include_directories: root_inc,
    dependencies: pubsub_needs,
)
pubsub_dep = declare_dependency(
    link_with: pubsub_lib,
    include_directories: root_inc,
    dependencies: pubsub_needs,
)
