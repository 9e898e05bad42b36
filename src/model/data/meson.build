data_lib = static_library(
    'room_data',
    files(
        'extent.c',
        'geo_point.c',
        'history.c',
        'master_scans.c',
        'pattern_slot.c',
        'row.c',
        'slot.c',
        'slot_table.c',
        'topology.c',
        'traffic.c',
    ),
    include_directories: root_inc,
    dependencies: [consensus_dep, m_dep],
)
data_dep = declare_dependency(
    link_with: data_lib,
    include_directories: root_inc,
    dependencies: [consensus_dep, m_dep],
)
