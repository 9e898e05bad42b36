evict_needs = [data_dep, peer_dep]
evict_lib = static_library(
    'room_evict',
    files(
        'census.c',
        'census_channel.c',
        'disk_limit.c',
        'history_share.c',
        'policy.c',
        'recency.c',
        'settings.c',
        'use_table.c',
        'victims.c',
    ),
    include_directories: root_inc,
    dependencies: evict_needs,
)
evict_dep = declare_dependency(
    link_with: evict_lib,
    include_directories: root_inc,
    dependencies: evict_needs,
)
