txn_lib = static_library(
    'room_txn',
    files(
        'combine.c',
        'direct.c',
        'fetch.c',
        'join_scripts.c',
        'large.c',
        'listing.c',
        'member.c',
        'merge.c',
        'pieces.c',
        'plan.c',
        'prepare.c',
        'read.c',
        'recover.c',
        'run_fetched.c',
        'txn.c',
        'watermark.c',
        'whole_database.c',
    ),
    include_directories: root_inc,
    dependencies: [call_dep],
)
txn_dep = declare_dependency(
    link_with: txn_lib,
    include_directories: root_inc,
    dependencies: [call_dep],
)
