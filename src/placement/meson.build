placement_lib = static_library(
    'room_placement',
    files(
        'balance.c',
        'distance.c',
        'domains.c',
        'holders.c',
        'leaders.c',
        'map.c',
        'map_edit.c',
        'map_text.c',
        'moves.c',
        'non_voters.c',
        'planner.c',
        'ranks.c',
        'redundancy.c',
        'space.c',
        'splits.c',
        'words.c',
    ),
    include_directories: root_inc,
    dependencies: [config_dep, data_dep, ring_dep, m_dep],
)
placement_dep = declare_dependency(
    link_with: placement_lib,
    include_directories: root_inc,
    dependencies: [config_dep, data_dep, ring_dep, m_dep],
)
