changes_lib = static_library(
    'room_changes',
    files('change_feed.c', 'cuts.c', 'position.c', 'reader.c', 'replies.c', 'rounds.c', 'wakes.c'),
    include_directories: root_inc,
    dependencies: [txn_dep, notify_dep],
)
changes_dep = declare_dependency(
    link_with: changes_lib,
    include_directories: root_inc,
    dependencies: [txn_dep, notify_dep],
)
