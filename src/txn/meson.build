txn_lib = static_library(
    'room_txn',
    files(
        'txn.c',
        'txn_gateway.c',
        'txn_join.c',
        'txn_large.c',
        'txn_direct.c',
        'txn_fetch.c',
        'txn_listing.c',
        'txn_merge.c',
        'txn_pieces.c',
        'txn_watermark.c',
        'txn_plan.c',
        'txn_prepare.c',
        'txn_read.c',
        'txn_recover.c',
        'txn_whole.c',
    ),
    include_directories: root_inc,
    dependencies: [router_dep],
)
txn_dep = declare_dependency(
    link_with: txn_lib,
    include_directories: root_inc,
    dependencies: [router_dep],
)
